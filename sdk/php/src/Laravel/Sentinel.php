<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Channel;
use GoConsumer\Job;
use GoConsumer\Json;

/**
 * @internal The worker's side of a SentinelProcess, which ends the worker when the host stops its job.
 * The worker cannot do that itself, because PHP runs no signal handler during a query or an HTTP request.
 */
final class Sentinel
{
    /** @var resource its pipes close with it */
    private readonly mixed $process;
    /** @var array<int, resource> its stdin and stdout */
    private array $pipes = [];
    private ?Job $watched = null;

    public static function isAvailable(): bool
    {
        return function_exists('proc_open') && function_exists('posix_setsid') && function_exists('posix_kill');
    }

    /**
     * @param list<string> $cleanUp the command that gets the notes on a stopped job
     * @param bool $trapsSignals whether the worker finishes its job after SIGTERM
     */
    public function __construct(private readonly Channel $channel, array $cleanUp, private readonly bool $trapsSignals)
    {
        $code = 'require $argv[1]; (new ' . SentinelProcess::class . '(array_slice($argv, 2)))->run();';
        $command = [PHP_BINARY, '-r', $code, '--', __DIR__ . '/SentinelProcess.php', ...$cleanUp];
        $descriptors = [['pipe', 'r'], ['pipe', 'w'], ['null']] + array_fill_keys(self::sockets(), ['null']);
        $this->process = proc_open($command, $descriptors, $this->pipes)
            ?: throw new \RuntimeException('cannot start the process that watches for cancellations');
    }

    /** Middleware during which the host can stop the job. */
    public function watch(Job $job, callable $next): mixed
    {
        $this->watched = $job;
        $members = ['id' => $job->id, 'type' => $job->type, 'meta' => $job->meta, 'attempt' => $job->attempt];
        $isLaravels = is_string($job->payload['job'] ?? null);
        $this->note([
            'job' => $isLaravels ? $members + ['payload' => $job->payload] : null,
            'kill' => $this->trapsSignals ? getmypid() : null,
        ]);
        $calls = $this->channel->calls;
        if (stream_get_meta_data($calls)['unread_bytes'] > 0) { // a cancellation was read together with the job
            $this->note(Json::decode(fgets($calls)));
        }
        try {
            return $next();
        } finally {
            $this->rest();
        }
    }

    /** @param array<string, mixed> $members of the notes on the watched job, which replace earlier ones */
    public function note(array $members): void
    {
        if ($this->watched !== null) {
            @fwrite($this->pipes[0], json_encode($members, Json::FLAGS) . "\n");
        }
    }

    /** Lets the job end undisturbed. It does not return if the job has already been stopped. */
    public function rest(): void
    {
        if ($this->watched === null) {
            return;
        }
        @fwrite($this->pipes[0], "\n");
        do { // PHP may have printed a warning at its start
            $line = fgets($this->pipes[1]);
        } while ($line !== false && $line !== SentinelProcess::ANSWER);
        if ($line === false) {
            $this->watched->retire('the process that watches for cancellations has exited');
        }
        $this->watched = null;
    }

    /**
     * An inherited database connection would keep the ended worker's transaction open.
     *
     * @return list<int> descriptors
     */
    private static function sockets(): array
    {
        $open = array_map(static fn (string $path): int => (int) basename($path), glob('/dev/fd/*') ?: []);
        $isSocket = static fn (int $fd): bool => ((@stat("/dev/fd/$fd")['mode'] ?? 0) & 0170000) === 0140000;
        return array_values(array_filter($open, $isSocket));
    }
}
