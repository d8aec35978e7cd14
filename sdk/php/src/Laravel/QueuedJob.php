<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Job;
use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;

/** One attempt as Laravel sees it, in a job's $this->job. It records what Laravel decides. */
final class QueuedJob extends \Illuminate\Queue\Jobs\Job implements JobContract
{
    /** @internal The delay of release(). */
    public int $releaseDelayMs = 0;
    /** @internal Why the attempt failed. */
    public ?\Throwable $error = null;

    private readonly string $rawBody;

    /**
     * @param Job $consumerJob has progress() and log()
     * @param ?string $connection replaces the one that the job was dispatched to, because it may have been moved
     */
    public function __construct(
        Container $container,
        public readonly Job $consumerJob,
        private readonly bool $foreground = false,
        private readonly ?Sentinel $sentinel = null,
        ?string $connection = null,
    ) {
        $this->container = $container;
        $this->connectionName = $connection ?? $consumerJob->meta['laravelConnection']
            ?? $container->make('config')->get('queue.default');
        $this->queue = $consumerJob->meta['laravelQueue'] ?? 'default';
        $this->rawBody = json_encode($consumerJob->payload, \GoConsumer\Json::FLAGS);
    }

    public function getJobId(): string
    {
        return $this->consumerJob->id;
    }

    public function getRawBody(): string
    {
        return $this->rawBody;
    }

    public function attempts(): int
    {
        $earlier = $this->isReplayed() ? 0 : (int) ($this->consumerJob->meta['laravelAttempts'] ?? 0);
        return $earlier + $this->consumerJob->attempt;
    }

    /** Whether the job was replayed from the dead letters. */
    public function isReplayed(): bool
    {
        return ($this->consumerJob->meta['replayed'] ?? 0) > 0;
    }

    public function release($delay = 0): void
    {
        parent::release($delay);
        $this->releaseDelayMs = max($this->secondsUntil($delay), 0) * 1000;
    }

    public function fail($e = null): void
    {
        $this->error ??= $e;
        $this->sentinel?->note(['hasFailed' => true]);
        if ($this->foreground) { // its failure has been handled before
            $this->markAsFailed();
            return;
        }
        parent::fail($e);
    }
}
