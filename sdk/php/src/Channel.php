<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal The connection between a worker and its host. Creating it announces the worker as ready. */
final class Channel
{
    /** 3 if the host offers it. It is 2 under `consumer debug`, and behind a wrapper that clears the environment. */
    public readonly int $protocol;
    /** Whether the host sends cancellations to descriptor 3, where it would otherwise terminate the worker. */
    public readonly bool $cancels;
    public bool $refusesCheckpoints = false;
    public readonly bool $hostKeepsCheckpoints;
    /** @var resource has one call per line, and ends when the host stops the worker */
    public readonly mixed $calls;
    /** @var resource */
    private readonly mixed $replies;
    /** Starts a message. On stdout, its newline ends a line that the application left open. */
    private readonly string $prefix;
    private int $lastRequest = 0;

    /**
     * @param bool $wantsStopSignal asks for SIGTERM if the host begins to stop during a job
     * @param int $attempts that the worker gives a job whose meta.handlerAttempts is 0
     */
    public function __construct(bool $wantsCancellations = false, bool $wantsStopSignal = false, int $attempts = 0)
    {
        $this->protocol = (int) getenv('CONSUMER_PROTOCOL') >= 3 ? 3 : 2;
        $this->hostKeepsCheckpoints = getenv('CONSUMER_CHECKPOINTS') === '1';
        // The offers are not meant for child processes.
        foreach (['CONSUMER_PROTOCOL', 'CONSUMER_CONCURRENCY', 'CONSUMER_CHECKPOINTS'] as $name) {
            putenv($name);
            unset($_ENV[$name], $_SERVER[$name]);
        }
        $pipes = self::openPipes();
        [$this->calls, $this->replies] = $pipes ?? [STDIN, STDOUT];
        $tag = "{\"consumerProtocol\":$this->protocol";
        $this->prefix = $pipes ? "$tag," : "\n$tag,";
        $this->cancels = $wantsCancellations && $pipes && $this->protocol === 3;
        $abilities = ($this->protocol === 3 ? ',"concurrency":1' : '') . ($this->cancels ? ',"cancel":true' : '');
        $abilities .= $wantsStopSignal ? ',"stopSignal":true' : '';
        $abilities .= $attempts > 0 ? ",\"attempts\":$attempts" : '';
        fwrite($this->replies, "\n$tag$abilities}\n");
    }

    /**
     * Replaces invalid UTF-8, and throws for other values that JSON lacks.
     *
     * @param non-empty-array<string, mixed> $message whose values have passed Json::convert
     */
    public function send(array $message): void
    {
        $json = \json_encode($message, Json::FLAGS | \JSON_INVALID_UTF8_SUBSTITUTE);
        \fwrite($this->replies, $this->prefix . \substr($json, 1) . "\n");
    }

    /**
     * Sends a message only if it needs no change, and returns whether it did.
     *
     * @param non-empty-array<string, mixed> $message whose values have passed Json::convert
     */
    public function sendExact(array $message): bool
    {
        $json = \json_encode($message, Json::FLAGS & ~\JSON_THROW_ON_ERROR);
        if ($json === false) {
            return false;
        }
        \fwrite($this->replies, $this->prefix . \substr($json, 1) . "\n");
        return true;
    }

    /** With cancellations, another process reads the host's lines during a job. */
    public function answersRequests(): bool
    {
        return $this->hostKeepsCheckpoints && $this->protocol === 3 && !$this->cancels;
    }

    /**
     * Sends a request and waits for its answer. The host sends nothing else during a job.
     *
     * @param non-empty-array<string, mixed> $message whose values have passed Json::convert
     * @return array<string, mixed>
     */
    public function ask(array $message): array
    {
        $this->lastRequest++;
        $this->send(['request' => $this->lastRequest] + $message);
        do {
            $line = \fgets($this->calls);
            if ($line === false) {
                return ['error' => 'the host has closed the connection'];
            }
            $answer = Json::decode($line);
        } while (($answer['answer'] ?? 0) !== $this->lastRequest);
        return $answer;
    }

    /**
     * Opens descriptors 3 and 4, unless a wrapper has closed or reused them.
     *
     * @return array{resource, resource}|null
     */
    private static function openPipes(): ?array
    {
        $inodes = getenv('CONSUMER_PIPES');
        set_error_handler(static fn (): bool => true); // the application's handler may throw despite @
        [$jobs, $replies] = [fopen('php://fd/3', 'r'), fopen('php://fd/4', 'w')];
        restore_error_handler();
        if ($jobs && $replies && $inodes === sprintf('%u,%u', fstat($jobs)['ino'] ?? 0, fstat($replies)['ino'] ?? 0)) {
            return [$jobs, $replies];
        }
        return null;
    }
}
