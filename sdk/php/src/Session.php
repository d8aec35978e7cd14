<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Reads the host's calls and sends the replies. */
final class Session
{
    /** Why the worker must be replaced. It goes out with the next reply. */
    public ?string $retireReason = null;

    public function __construct(private readonly Runner $runner)
    {
    }

    /**
     * Returns when the host closes the input.
     *
     * @param ?\Closure(): void $awaitCall is called before each read
     */
    public function serve(Channel $channel, ?\Closure $awaitCall = null): void
    {
        // The usual path is inline, because each call is a measurable part of a short job.
        while (true) {
            if ($awaitCall !== null) {
                $awaitCall();
            }
            $line = \fgets($channel->calls);
            if ($line === false) {
                return;
            }
            $call = \json_decode($line, true, Json::DECODE_DEPTH, \JSON_BIGINT_AS_STRING);
            if ($channel->protocol === 2 || !isset($call['job'])) {
                $this->serveOther($line, $call, $channel);
                if ($this->retireReason !== null && $channel->protocol === 2) {
                    return; // in protocol 2, the host replaces only a worker that has exited
                }
                continue;
            }
            $in = $call['job'];
            $address = ['run' => $call['run']];
            $job = new Job(
                $in['payload'],
                $in['jobId'],
                $in['jobType'],
                $in['meta'],
                $in['attempt'],
                $channel,
                $in['maxAttempts'] ?? 0,
                $address,
                \is_array($in['origin'] ?? null) ? $in['origin'] : null,
                $in['checkpoint'] ?? null,
            );
            $reply = $this->runner->run($job);
            $sent = ($this->retireReason ?? $job->retireReason) === null && $channel->sendExact($reply + $address);
            if (!$sent) {
                $this->reply($job, $reply, $address, $channel);
            }
        }
    }

    /** @param ?array<string, mixed> $call null if the line could not be decoded */
    private function serveOther(string $line, ?array $call, Channel $channel): void
    {
        if ($call === null) {
            self::reject($line, json_last_error_msg(), $channel);
        } elseif ($channel->protocol === 2) {
            $address = ['jobId' => $call['jobId']];
            $job = self::job($call, $address, $channel);
            $this->reply($job, $this->runner->run($job), $address, $channel);
        } elseif (isset($call['jobs'])) {
            $this->serveBulk($call['jobs'], ['run' => $call['run']], $channel);
        }
    }

    /**
     * @param array<string, mixed> $reply
     * @param array<string, string|int> $address names the call in a message
     */
    private function reply(Job $job, array $reply, array $address, Channel $channel): void
    {
        $this->retireReason ??= $job->retireReason;
        if ($this->retireReason !== null) {
            $address['retire'] = $this->retireReason;
        }
        $sent = $channel->sendExact($address + $reply);
        if (!$sent) {
            $channel->send($address + Runner::encodable($job, $reply));
        }
    }

    /**
     * @param list<array<string, mixed>> $envelopes
     * @param array<string, string|int> $address
     */
    private function serveBulk(array $envelopes, array $address, Channel $channel): void
    {
        $jobs = [];
        foreach ($envelopes as $index => $envelope) {
            $jobs[] = self::job($envelope, $address + ['index' => $index], $channel);
        }
        try {
            $reply = ['results' => $this->runner->runAll($jobs, hostSplits: true)];
        } catch (Split $split) {
            $reply = ['status' => Retry::STATUS, 'error' => Errors::describe($split->cause), 'split' => true];
        }
        foreach ($jobs as $job) {
            $this->retireReason ??= $job->retireReason;
        }
        if ($this->retireReason !== null) {
            $address['retire'] = $this->retireReason;
        }
        $sent = $channel->sendExact($address + $reply);
        if ($sent) {
            return;
        }
        if (isset($reply['results'])) {
            $reply['results'] = array_map(Runner::encodable(...), $jobs, $reply['results']);
        }
        $channel->send($address + $reply);
    }

    /**
     * @param array<string, mixed> $in the envelope
     * @param array<string, string|int> $address
     */
    private static function job(array $in, array $address, Channel $channel): Job
    {
        return new Job(
            $in['payload'],
            $in['jobId'],
            $in['jobType'],
            $in['meta'],
            $in['attempt'],
            $channel,
            $in['maxAttempts'] ?? 0,
            $address,
            \is_array($in['origin'] ?? null) ? $in['origin'] : null,
            $in['checkpoint'] ?? null,
        );
    }

    /** Fails a job that is beyond the parser's limits. A bulk call is split until that job is alone. */
    private static function reject(string $line, string $cause, Channel $channel): void
    {
        $reply = ['status' => Fail::STATUS, 'error' => "decode job: $cause"];
        if ($channel->protocol === 3 && preg_match('/^\s*\{"run":(\d+),"job(s?)"/', $line, $match)) {
            $channel->send(['run' => (int) $match[1]] + $reply + ($match[2] ? ['split' => true] : []));
        } elseif (preg_match('/"jobId":("(?:[^"\\\\]++|\\\\.)*+")/', $line, $match)) {
            $channel->send(['jobId' => Json::decode($match[1])] + $reply);
        }
    }
}
