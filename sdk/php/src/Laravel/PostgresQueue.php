<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;

/** The driver consumer-postgres: inserts into the queues of the PostgreSQL transport. */
final class PostgresQueue extends SqlQueue
{
    protected function publish(NewJob $job): void
    {
        $schema = $this->settings['schema'] ?? null;
        (new \GoConsumer\PostgresQueue($this->connection(), $job->process, schema: $schema))->publish($job);
    }
}
