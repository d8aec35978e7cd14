<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Database\Connection;

/** @internal A driver that only inserts, through one of the application's database connections. */
abstract class SqlQueue extends Queue
{
    public function size($queue = null): never
    {
        throw $this->unknown();
    }

    public function pendingSize($queue = null): never
    {
        throw $this->unknown();
    }

    public function delayedSize($queue = null): never
    {
        throw $this->unknown();
    }

    public function reservedSize($queue = null): never
    {
        throw $this->unknown();
    }

    public function creationTimeOfOldestPendingJob($queue = null): never
    {
        throw $this->unknown();
    }

    protected function connection(): Connection
    {
        return $this->container->make('db')->connection($this->settings['connection'] ?? null);
    }

    private function unknown(): \LogicException
    {
        return new \LogicException(
            "the connection {$this->getConnectionName()} only inserts jobs and cannot count them: use `consumer stats`",
        );
    }
}
