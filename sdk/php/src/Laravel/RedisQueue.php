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

    /** A keyed queue has its due jobs in a hash, each after a header. This follows the name of the ready list. */
    private const KEYED = ':keys:';

    /** KEYS: ready list, filed jobs. */
    private const COUNT = <<<'LUA'
        return redis.call('LLEN', KEYS[1]) + (tonumber(redis.pcall('HLEN', KEYS[2])) or 0)
        LUA;

    /** KEYS: ready list, delay set, turns, filed jobs, what describes those. A key whose job runs has the turn +inf. */
    private const CLEAR = <<<'LUA'
        local filed = tonumber(redis.pcall('HLEN', KEYS[4])) or 0
        local count = redis.call('LLEN', KEYS[1]) + redis.call('ZCARD', KEYS[2]) + filed
        redis.call('UNLINK', KEYS[1], KEYS[2])
        if filed > 0 then
            redis.call('ZREMRANGEBYSCORE', KEYS[3], '-inf', '(+inf')
            redis.call('UNLINK', unpack(KEYS, 4))
        end
        return count
        LUA;

    /** Returns the first jobs of up to 1,000 keys. KEYS: turns, ranges, filed jobs. */
    private const FIRST_FILED = <<<'LUA'
        local entries = {}
        for _, name in ipairs(redis.pcall('ZRANGE', KEYS[1], 0, 999)) do
            local first = string.match(redis.call('HGET', KEYS[2], name) or '', '%S+')
            entries[#entries + 1] = first and redis.call('HGET', KEYS[3], name .. ' ' .. first) or nil
        end
        return entries
        LUA;

    /** Deletes the ready and delayed jobs and returns their number. Jobs that a host has fetched still run. */
    public function clear($queue = null): int
    {
        $keyed = $this->keyed($queue, 'turns', 'jobs', 'ranges', 'large', 'held', 'blocked');
        return $this->evaluate(self::CLEAR, [$this->key($queue, 'ready'), $this->key($queue, 'delay'), ...$keyed]);
    }

    public function size($queue = null): int
    {
        return $this->pendingSize($queue) + $this->delayedSize($queue) + $this->reservedSize($queue);
    }

    public function pendingSize($queue = null): int
    {
        return $this->evaluate(self::COUNT, [$this->key($queue, 'ready'), ...$this->keyed($queue, 'jobs')]);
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
        $oldest = $this->call('LRANGE', $this->key($queue, 'ready'), -1, -1);
        $filed = $this->evaluate(self::FIRST_FILED, $this->keyed($queue, 'turns', 'ranges', 'jobs'));
        $times = array_filter(array_map(self::creationTime(...), [...$oldest, ...self::withoutHeaders($filed)]));
        return $times === [] ? null : min($times);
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
            $filed = self::withoutHeaders($this->call('HVALS', $target->key('ready') . self::KEYED . 'jobs'));
            return [...$filed, ...array_reverse($this->call('LRANGE', $target->key('ready'), 0, -1))];
        }
        $envelopes = [];
        foreach ($this->call('SMEMBERS', $target->key('members')) as $worker) {
            $held = $this->call('LRANGE', $target->key('processing') . ":$worker", 0, -1);
            array_push($envelopes, ...(str_ends_with($worker, '~keys') ? self::withoutHeaders($held) : $held));
        }
        return $envelopes;
    }

    protected function queuesWithJobs(): array
    {
        $queues = [];
        foreach (['ready', 'delay', 'members'] as $part) {
            $start = "{$this->prefix()}:$part:";
            foreach ($this->call('KEYS', addcslashes($start, '*?[]\\') . '*') as $key) {
                $name = explode(self::KEYED, substr($key, strlen($start)))[0];
                $queues[] = preg_replace('/^\{(.*)\}$/D', '$1', $name);
            }
        }
        return array_values(array_unique($queues));
    }

    private function key(mixed $queue, string $part): string
    {
        return $this->target($this->queueName($queue))->key($part);
    }

    /** @return list<string> */
    private function keyed(mixed $queue, string ...$parts): array
    {
        $start = $this->key($queue, 'ready') . self::KEYED;
        return array_map(fn (string $part): string => $start . $part, array_values($parts));
    }

    /**
     * The 15th byte of a header is the length of its rest.
     *
     * @param list<string> $entries
     * @return list<string>
     */
    private static function withoutHeaders(array $entries): array
    {
        return array_map(fn (string $entry): string => substr($entry, 15 + ord($entry[14])), $entries);
    }

    /** @param non-empty-list<string> $keys */
    private function evaluate(string $script, array $keys): mixed
    {
        return (new RedisCommands($this->client()))->call($keys[0], ['EVAL', $script, count($keys), ...$keys]);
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
