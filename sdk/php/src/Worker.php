<?php

declare(strict_types=1);

namespace GoConsumer;

/** A resident worker that runs one job at a time. A handler's return value is the job's result. */
final class Worker
{
    /** @var array<string, callable(Job): mixed> */
    private array $handlers = [];
    /** @var array<string, string> regular expressions by pattern, longest text before the first * first */
    private array $patterns = [];
    /** @var array<class-string<\Throwable>, string> */
    private array $statuses = [];

    /**
     * Registers the handler for a job type, or a pattern with *.
     *
     * @param callable(Job): mixed $handler
     */
    public function handle(string $pattern, callable $handler): void
    {
        if (isset($this->handlers[$pattern])) {
            throw new \InvalidArgumentException("$pattern already has a handler");
        }
        $this->handlers[$pattern] = $handler;
        if (str_contains($pattern, '*')) {
            $this->patterns[$pattern] = '/^' . str_replace('\*', '.*', preg_quote($pattern, '/')) . '$/sD';
            uksort($this->patterns, static fn (string $a, string $b): int => strpos($b, '*') <=> strpos($a, '*'));
        }
    }

    /**
     * Gives an exception class a result other than Retry. The first match wins.
     *
     * @param class-string<\Throwable> $error
     * @param class-string<Outcome> $outcome
     */
    public function mapError(string $error, string $outcome): void
    {
        if (!class_exists($error) && !interface_exists($error)) {
            throw new \InvalidArgumentException("class $error does not exist");
        }
        $this->statuses[$error] ??= $outcome::STATUS;
    }

    /** Runs jobs until the host stops the worker. */
    public function run(): void
    {
        $channel = new Channel();
        // The success path is inline, because each call is a measurable part of a short job.
        while (($line = \fgets($channel->jobs)) !== false) {
            try {
                $in = Json::decode($line);
            } catch (\JsonException $error) {
                self::reject($line, $error, $channel);
                continue;
            }
            $job = new Job($in['payload'], $in['jobId'], $in['jobType'], $in['meta'], $in['attempt'], $channel);
            try {
                $result = ($this->handlers[$job->type] ?? $this->find($job->type))($job);
                $result = \is_object($result) ? self::await($result) : $result;
            } catch (\Throwable $error) {
                $channel->send(['jobId' => $job->id] + $this->errorReply($error));
                continue;
            }
            $reply = ['jobId' => $job->id, 'status' => 'SUCCESS'];
            try {
                if ($result !== null) {
                    $reply['result'] = \is_string($result) || \is_int($result) ? $result : Json::convert($result);
                }
                if ($job->addedSteps) {
                    $reply['steps'] = (object) $job->addedSteps;
                }
                $channel->send($reply);
            } catch (\Throwable $error) { // the work is done, so it must not run again
                $channel->send(['jobId' => $job->id] + self::unencodableReply($job, $error));
            }
        }
    }

    /** @return array<string, string> FAIL for a step, because later steps would miss its result */
    private static function unencodableReply(Job $job, \Throwable $error): array
    {
        return $job->stepName() === ''
            ? ['status' => 'SUCCESS', 'log' => "result dropped: {$error->getMessage()}"]
            : ['status' => 'FAIL', 'error' => "encode result: {$error->getMessage()}"];
    }

    /** Fails a job that is beyond the parser's limits. */
    private static function reject(string $line, \JsonException $error, Channel $channel): void
    {
        if (preg_match('/"jobId":("(?:[^"\\\\]++|\\\\.)*+")/', $line, $match)) {
            $text = "decode job: {$error->getMessage()}";
            $channel->send(['jobId' => Json::decode($match[1]), 'status' => 'FAIL', 'error' => $text]);
        }
    }

    /** @return array<string, string|int> */
    private function errorReply(\Throwable $error): array
    {
        if ($error instanceof Outcome) {
            return ['status' => $error::STATUS, 'error' => $error->getMessage(), 'retryAfterMs' => $error->delayMs];
        }
        foreach ($this->statuses as $class => $status) {
            if ($error instanceof $class) {
                return ['status' => $status, 'error' => self::describe($error)];
            }
        }
        return ['status' => Retry::STATUS, 'error' => self::describe($error)];
    }

    private function find(string $type): callable
    {
        foreach ($this->patterns as $pattern => $regexp) {
            if (preg_match($regexp, $type)) {
                return $this->handlers[$pattern];
            }
        }
        throw new Fail("the worker has no handler for job type $type");
    }

    /** Finishes the work behind a future, promise or generator. */
    private static function await(object $result): mixed
    {
        return match (true) {
            $result instanceof \Generator => iterator_to_array($result),
            method_exists($result, 'await') => $result->await(),
            !method_exists($result, 'then') => $result,
            method_exists($result, 'wait') => $result->wait(),
            default => throw new \LogicException('the handler returned a promise without wait(): await it there'),
        };
    }

    /** Returns the stack of an exception and its causes, without arguments, which may be secrets. */
    private static function describe(\Throwable $error): string
    {
        $text = get_debug_type($error) . ": {$error->getMessage()}\n    at {$error->getFile()}:{$error->getLine()}";
        foreach ($error->getTrace() as $frame) {
            $text .= sprintf("\n    at %s:%d %s()", $frame['file'] ?? '?', $frame['line'] ?? 0, $frame['function']);
        }
        $cause = $error->getPrevious();
        return $cause ? "$text\nCaused by: " . self::describe($cause) : $text;
    }
}
