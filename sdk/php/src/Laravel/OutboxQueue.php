<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;
use GoConsumer\Outbox;

/** The driver consumer-outbox: inserts through one of the application's database connections. */
final class OutboxQueue extends Queue
{
    public function size($queue = null): never
    {
        throw self::unknown();
    }

    public function pendingSize($queue = null): never
    {
        throw self::unknown();
    }

    public function delayedSize($queue = null): never
    {
        throw self::unknown();
    }

    public function reservedSize($queue = null): never
    {
        throw self::unknown();
    }

    public function creationTimeOfOldestPendingJob($queue = null): never
    {
        throw self::unknown();
    }

    protected function publish(NewJob $job): void
    {
        $connection = $this->container->make('db')->connection($this->settings['connection'] ?? null);
        (new Outbox($connection))->publish($job);
    }

    private static function unknown(): \LogicException
    {
        return new \LogicException('the outbox cannot see the jobs at the broker: use `consumer stats`');
    }
}
