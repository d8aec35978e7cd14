<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/**
 * @internal A small process beside the worker, which loads no other class. Its stdin has the worker's notes on a job,
 * and then an empty line, which it answers. The worker does not reply to the host before that answer, so until then
 * the host can only send the job's cancellation.
 */
final class SentinelProcess
{
    /** Is set for the clean-up command, whose stdin has the notes. */
    public const VARIABLE = 'CONSUMER_CLEAN_UP';
    public const ANSWER = "resting\n";

    private const SIGKILL = 9;
    private const SIGTERM = 15;

    /** @param list<string> $cleanUp */
    public function __construct(private readonly array $cleanUp)
    {
    }

    public function run(): void
    {
        $calls = fopen('php://fd/3', 'r');
        $notes = null; // between jobs
        while (!isset($notes['cancel'])) {
            $line = fgets($notes === null ? STDIN : self::firstReadable([STDIN, $calls]));
            if ($line === false) {
                return;
            }
            if ($line === "\n") {
                $notes = null;
                fwrite(STDOUT, self::ANSWER);
            } else {
                $notes = json_decode($line, true) + ($notes ?? []);
            }
        }
        $this->endWorker($notes['cancel'], $notes['kill'] ?? null);
        while (($line = fgets(STDIN)) !== false) { // until the worker has exited
            $notes = (json_decode($line, true) ?? []) + $notes;
        }
        if (isset($notes['job'])) {
            $this->runCleanUp($notes);
        }
    }

    /**
     * @param list<resource> $streams
     * @return resource
     */
    private static function firstReadable(array $streams): mixed
    {
        $none = null;
        do {
            $readable = $streams;
        } while (!@stream_select($readable, $none, $none, null));
        return reset($readable);
    }

    /** @param ?int $pid of a worker that SIGTERM would not end */
    private function endWorker(string $reason, ?int $pid): void
    {
        $retirement = json_encode(['consumerProtocol' => 3, 'retire' => "its job is stopped: $reason"]);
        file_put_contents('php://fd/4', "\n$retirement\n");
        $group = posix_getpgrp();
        posix_setsid(); // the host kills the worker's group
        if ($pid !== null) {
            posix_kill($pid, self::SIGKILL);
        }
        posix_kill(-$group, self::SIGTERM);
    }

    /** @param array<string, mixed> $notes */
    private function runCleanUp(array $notes): void
    {
        putenv(self::VARIABLE . '=1');
        $process = proc_open($this->cleanUp, [['pipe', 'r'], ['null'], ['null']], $pipes);
        fwrite($pipes[0], json_encode($notes));
        fclose($pipes[0]);
        proc_close($process);
    }
}
