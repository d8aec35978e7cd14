<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;
use GoConsumer\Outbox;
use Illuminate\Database\Connection;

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

    public function abandonTransaction(): void
    {
        $this->database()->rollBack(0);
    }

    protected function publish(NewJob $job): void
    {
        (new Outbox($this->database()))->publish($job);
    }

    private function database(): Connection
    {
        return $this->container->make('db')->connection($this->settings['connection'] ?? null);
    }

    private static function unknown(): \LogicException
    {
        return new \LogicException('the outbox cannot see the jobs at the broker: use `consumer stats`');
    }
}
