<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\ApiError;
use GoConsumer\NewJob;
use GoConsumer\RedisCommands;
use Illuminate\Contracts\Queue\ClearableQueue;

/** The driver consumer: pushes through one of the application's Redis connections. */
final class RedisQueue extends Queue implements ClearableQueue
{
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
        return $this->read('LLEN', $this->key($queue, 'ready'));
    }

    public function delayedSize($queue = null): int
    {
        return $this->read('ZCARD', $this->key($queue, 'delay'));
    }

    public function reservedSize($queue = null): int
    {
        $size = 0;
        foreach ($this->read('SMEMBERS', $this->key($queue, 'members')) as $worker) {
            $size += $this->read('LLEN', $this->key($queue, 'processing') . ":$worker");
        }
        return $size;
    }

    public function creationTimeOfOldestPendingJob($queue = null): ?int
    {
        $oldest = $this->read('LRANGE', $this->key($queue, 'ready'), -1, -1)[0] ?? '';
        $createdAt = json_decode($oldest, true)['createdAt'] ?? null;
        return is_int($createdAt) ? $createdAt : null;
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

    private function key(mixed $queue, string $part): string
    {
        return $this->target($this->queueName($queue))->key($part);
    }

    private function read(string $command, string $key, int ...$arguments): mixed
    {
        return (new RedisCommands($this->client()))->call($key, [$command, $key, ...$arguments]);
    }

    private function target(string $queue): \GoConsumer\RedisQueue
    {
        return new \GoConsumer\RedisQueue(
            $this->client(),
            $queue,
            prefix: $this->settings['prefix'] ?? 'dq',
            keyStyle: $this->settings['key_style'] ?? 'hashtag',
        );
    }

    private function client(): object
    {
        return $this->container->make('redis')->connection($this->settings['connection'] ?? null)->client();
    }
}
