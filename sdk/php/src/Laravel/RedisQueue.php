<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\ApiError;
use GoConsumer\NewJob;
use GoConsumer\RedisCommands;
use Illuminate\Contracts\Queue\ClearableQueue;

/** The driver consumer: pushes through one of the application's Redis connections. */
class RedisQueue extends Queue implements ClearableQueue
{
    use InspectsJobs;

    /** KEYS: ready list, delay set. */
    private const CLEAR = <<<'LUA'
        local count = redis.call('LLEN', KEYS[1]) + redis.call('ZCARD', KEYS[2])
        redis.call('UNLINK', KEYS[1], KEYS[2])
        return count
        LUA;

    /** Deletes the ready and delayed jobs and returns their number. Jobs that a host has fetched still run. */
    public function clear($queue = null): int
    {
        $keys = [$this->key($queue, 'ready'), $this->key($queue, 'delay')];
        return (new RedisCommands($this->client()))->call($keys[0], ['EVAL', self::CLEAR, 2, ...$keys]);
    }

    public function size($queue = null): int
    {
        return $this->pendingSize($queue) + $this->delayedSize($queue) + $this->reservedSize($queue);
    }

    public function pendingSize($queue = null): int
    {
        return $this->call('LLEN', $this->key($queue, 'ready'));
    }

    public function delayedSize($queue = null): int
    {
        return $this->call('ZCARD', $this->key($queue, 'delay'));
    }

    public function reservedSize($queue = null): int
    {
        $size = 0;
        foreach ($this->call('SMEMBERS', $this->key($queue, 'members')) as $worker) {
            $size += $this->call('LLEN', $this->key($queue, 'processing') . ":$worker");
        }
        return $size;
    }

    public function creationTimeOfOldestPendingJob($queue = null): ?int
    {
        $oldest = $this->call('LRANGE', $this->key($queue, 'ready'), -1, -1)[0] ?? '';
        return self::creationTime($oldest);
    }

    protected function publish(NewJob $job): void
    {
        try {
            $this->target($job->process)->publish($job);
        } catch (ApiError $error) {
            // A client of phpredis that has failed to reconnect never tries again.
            $this->container->make('redis')->purge($this->settings['connection'] ?? null);
            throw $error;
        }
    }

    protected function prefix(): string
    {
        return $this->settings['prefix'] ?? 'dq';
    }

    protected function envelopes(string $queue, string $state): array
    {
        $target = $this->target($queue);
        if ($state === 'delayed') {
            return $this->call('ZRANGE', $target->key('delay'), 0, -1);
        }
        if ($state === 'pending') {
            return array_reverse($this->call('LRANGE', $target->key('ready'), 0, -1));
        }
        $envelopes = [];
        foreach ($this->call('SMEMBERS', $target->key('members')) as $worker) {
            array_push($envelopes, ...$this->call('LRANGE', $target->key('processing') . ":$worker", 0, -1));
        }
        return $envelopes;
    }

    protected function queuesWithJobs(): array
    {
        $queues = [];
        foreach (['ready', 'delay', 'members'] as $part) {
            $start = "{$this->prefix()}:$part:";
            foreach ($this->call('KEYS', addcslashes($start, '*?[]\\') . '*') as $key) {
                $queues[] = preg_replace('/^\{(.*)\}$/D', '$1', substr($key, strlen($start)));
            }
        }
        return array_values(array_unique($queues));
    }

    private function key(mixed $queue, string $part): string
    {
        return $this->target($this->queueName($queue))->key($part);
    }

    protected function call(string $command, string $key, int|string ...$arguments): mixed
    {
        return (new RedisCommands($this->client()))->call($key, [$command, $key, ...$arguments]);
    }

    private function target(string $queue): \GoConsumer\RedisQueue
    {
        return new \GoConsumer\RedisQueue(
            $this->client(),
            $queue,
            prefix: $this->prefix(),
            keyStyle: $this->settings['key_style'] ?? 'hashtag',
        );
    }

    private function client(): object
    {
        return $this->container->make('redis')->connection($this->settings['connection'] ?? null)->client();
    }
}
