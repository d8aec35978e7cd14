<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Database\Connection;

/** @internal A driver that inserts through one of the application's database connections. */
abstract class SqlQueue extends Queue
{
    protected function connection(): Connection
    {
        return $this->container->make('db')->connection($this->settings['connection'] ?? null);
    }
}
