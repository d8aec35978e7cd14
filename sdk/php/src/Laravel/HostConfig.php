<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Json;

/** @internal The config that the host gets from the application. A consumer.yaml can only add to it. */
final class HostConfig
{
    public const TRANSPORT = 'laravel';

    /** Each job has a time limit of its own, so a graceful stop needs none. */
    private const SHUTDOWN_TIMEOUT = '365d';
    /** It is above any job's tries, so that Laravel decides. */
    private const MAX_ATTEMPTS = 1000;

    /**
     * @param list<string> $queues all that get a process
     * @param list<string> $served those of this host, the most urgent first
     * @param list<string> $command of a worker
     * @param int $timeout of a job that sets none, in seconds; 0 for no limit
     * @param ?string $listen the address of the dashboard
     */
    public function __construct(
        private readonly HostedQueue $connection,
        private readonly array $queues,
        private readonly array $served,
        private readonly array $command,
        private readonly int $workers,
        private readonly int $timeout,
        private readonly ?string $listen,
    ) {
    }

    /** Returns the name of a queue's process, which allows fewer characters. */
    public static function processOf(string $queue): string
    {
        if (preg_match('/^[\w.-]{1,120}$/D', $queue)) {
            return $queue;
        }
        $readable = trim(substr(preg_replace('/[^\w.-]+/', '-', $queue), 0, 100), '-');
        return ltrim("$readable-" . hash('crc32b', $queue), '-');
    }

    /** Returns one line, in which the host expands no variable. */
    public function toJson(): string
    {
        $config = array_replace_recursive($this->connection->hostConfig(), [
            'defaults' => [
                'transport' => self::TRANSPORT,
                'concurrency' => $this->workers,
                'handler_timeout' => ($this->timeout > 0 ? $this->timeout + Queue::TIMEOUT_MARGIN_S : 0) . 's',
                'shutdown_timeout' => self::SHUTDOWN_TIMEOUT,
                'retry' => ['max_attempts' => self::MAX_ATTEMPTS],
                'unregistered' => 'retry',
                'cancel_notices' => true,
                'library' => 'laravel',
                'log_success' => true,
            ],
            'processes' => $this->processes(),
            'handlers' => ['*' => ['worker' => $this->worker()]],
            'state' => ['transport' => self::TRANSPORT],
            'tracking' => ['transport' => self::TRANSPORT],
        ]);
        if ($this->listen !== null) {
            $config['admin'] = ['listen' => $this->listen];
        }
        return str_replace('${', '$${', json_encode($config, Json::FLAGS));
    }

    private function processes(): object
    {
        $processes = [];
        foreach ($this->queues as $queue) {
            $processes[self::processOf($queue)] = ['queue' => $queue];
        }
        // An urgent queue needs its next job at hand when a worker becomes free.
        foreach (array_slice($this->served, 0, -1) as $queue) {
            $processes[self::processOf($queue)]['concurrency'] = $this->workers + 1;
        }
        ksort($processes, SORT_STRING);
        return (object) $processes;
    }

    /** @return array<string, mixed> */
    private function worker(): array
    {
        $worker = ['command' => $this->command, 'count' => $this->workers];
        if (count($this->served) > 1) {
            $worker['order'] = array_map(self::processOf(...), $this->served);
        }
        return $worker;
    }
}
