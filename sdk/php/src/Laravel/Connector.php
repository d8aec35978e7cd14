<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Queue\Connectors\ConnectorInterface;

/** @internal Creates the queue of a connection in config/queue.php. */
final class Connector implements ConnectorInterface
{
    /** @param array<string, mixed> $config */
    public function connect(array $config): Queue
    {
        return match ($config['driver']) {
            'consumer-outbox' => new OutboxQueue($config),
            'consumer-postgres' => new PostgresQueue($config),
            'consumer-redis' => new PrefixedRedisQueue($config),
            default => new RedisQueue($config),
        };
    }
}
