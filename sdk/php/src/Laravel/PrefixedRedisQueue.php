<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/** The driver consumer-redis: keeps its keys under the key prefix of the application's Redis connection. */
final class PrefixedRedisQueue extends RedisQueue implements HostedQueue
{
    private ?string $prefix = null;

    /** The host deletes the jobs, because it also ends their records. */
    public function clear($queue = null): int
    {
        $count = $this->pendingSize($queue) + $this->delayedSize($queue);
        $this->container->make(HostProgram::class)->emptyQueue($this->getConnectionName(), $this->queueName($queue));
        return $count;
    }

    public function hostConfig(): array
    {
        $prefix = $this->prefix();
        return [
            'transports' => [HostConfig::TRANSPORT => $this->address()->endpoint()],
            'defaults' => [
                'redis' => ['prefix' => $prefix, 'key_style' => $this->settings['key_style'] ?? 'hashtag'],
                'dead_letter' => ['prefix' => "$prefix:dead:"],
            ],
            'state' => ['prefix' => "$prefix:state"],
            'tracking' => ['prefix' => "$prefix:tracking"],
        ];
    }

    public function knownQueues(array $served): array
    {
        $key = "{$this->prefix()}:queues";
        if ($served !== []) {
            $this->call('SADD', $key, ...$served);
        }
        return $this->call('SMEMBERS', $key);
    }

    /** Escapes braces and white space, which the host's keys cannot have. Different prefixes stay different. */
    protected function prefix(): string
    {
        return $this->prefix ??= $this->settings['prefix'] ?? preg_replace_callback(
            '/[{}%\s]/',
            static fn (array $match): string => rawurlencode($match[0]),
            "{$this->address()->keyPrefix()}consumer",
        );
    }

    private function address(): RedisAddress
    {
        $redis = $this->container->make('config')->get('database.redis', []);
        return new RedisAddress($redis, $this->settings['connection'] ?? 'default');
    }
}
