<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;
use GoConsumer\Outbox;

/** The driver consumer-outbox: inserts through one of the application's database connections. */
final class OutboxQueue extends SqlQueue
{
    protected function publish(NewJob $job): void
    {
        (new Outbox($this->connection()))->publish($job);
    }
}
