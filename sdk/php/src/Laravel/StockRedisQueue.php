<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/**
 * @internal Laravel's driver redis. While a job is published, it is in the hash QUEUE:moving. There no worker can take
 * it, and the next move finds it after a kill. Each script has the queue's key, with the client's prefix, in KEYS[1].
 */
final class StockRedisQueue extends StockQueue
{
    /** ARGV: cursor. Returns the next cursor and what follows KEYS[1] in the names of the keys. */
    private const SCAN = <<<'LUA'
        local page = redis.call('SCAN', ARGV[1], 'MATCH', KEYS[1]:gsub('%p', '\\%0') .. '*', 'COUNT', 1000)
        local names = {}
        for _, key in ipairs(page[2]) do
            names[#names + 1] = key:sub(#KEYS[1] + 1)
        end
        return {page[1], names}
        LUA;

    /** ARGV: the time. Returns the numbers of jobs: of dead workers, ready, delayed, moving and running. */
    private const COUNT = <<<'LUA'
        local function count(command, suffix, ...)
            return tonumber(redis.pcall(command, KEYS[1] .. suffix, ...)) or 0
        end
        return {
            count('ZCOUNT', ':reserved', '-inf', ARGV[1]), count('LLEN', ''), count('ZCARD', ':delayed'),
            count('HEXISTS', ':moving', 'job'), count('ZCOUNT', ':reserved', '(' .. ARGV[1], '+inf'),
        }
        LUA;

    /**
     * ARGV: the key's suffix, the position, the highest score, a new token.
     * Returns {'job', payload, due time}, or one of {'busy'}, {'invalid'} and {'none'}.
     */
    private const TAKE = <<<'LUA'
        local source, moving, position = KEYS[1] .. ARGV[1], KEYS[1] .. ':moving', ARGV[2]
        local now, lease = tonumber(redis.call('TIME')[1]), 5
        local job, due, takenAt = unpack(redis.call('HMGET', moving, 'job', 'due', 'takenAt'))
        if job then
            if now < takenAt + lease then return {'busy'} end
            redis.call('HSET', moving, 'token', ARGV[4], 'takenAt', now)
            return {'job', job, due}
        end
        local isList = ARGV[1] == ''
        if isList then
            job, due = redis.call('LINDEX', source, position), '0'
        else
            job, due = unpack(redis.call('ZRANGEBYSCORE', source, '-inf', ARGV[3], 'WITHSCORES', 'LIMIT', position, 1))
        end
        if not job then return {'none'} end
        local _, members = pcall(cjson.decode, job)
        if type(members) ~= 'table' or type(members.job) ~= 'string' then return {'invalid'} end
        redis.call('HSET', moving, 'job', job, 'due', due, 'token', ARGV[4], 'takenAt', now)
        if isList then
            redis.call('LREM', source, 1, job)
            redis.call('LPOP', source .. ':notify')
        else
            redis.call('ZREM', source, job)
        end
        return {'job', job, due}
        LUA;

    /** ARGV: the token. */
    private const REMOVE = <<<'LUA'
        local moving = KEYS[1] .. ':moving'
        if redis.call('HGET', moving, 'token') == ARGV[1] then redis.call('DEL', moving) end
        return {}
        LUA;

    /** @param array<string, mixed> $settings of the connection */
    public function __construct(private readonly \Illuminate\Queue\RedisQueue $source, private readonly array $settings)
    {
    }

    public function queues(float $seconds): array
    {
        $queues = [$this->settings['queue']];
        $deadline = microtime(true) + $seconds;
        $cursor = '0';
        do {
            [$cursor, $names] = $this->evaluate(self::SCAN, '', $cursor);
            array_push($queues, ...preg_replace('/:(delayed|reserved|notify|moving)$/D', '', $names));
        } while ($cursor !== '0' && microtime(true) < $deadline);
        sort($queues);
        return array_values(array_unique($queues));
    }

    public function countWaiting(string $queue): int
    {
        [$abandoned, $ready, $delayed, $moving] = $this->evaluate(self::COUNT, $queue, time());
        return $abandoned + $ready + $delayed + $moving;
    }

    public function countRunning(string $queue): int
    {
        return last($this->evaluate(self::COUNT, $queue, time()));
    }

    public function move(string $queue, Queue $target): int
    {
        [$abandoned, $ready, $delayed, $moving] = $this->evaluate(self::COUNT, $queue, time());
        $moved = $this->movePart($queue, ':reserved', $moving + $abandoned, $target);
        $moved += $this->movePart($queue, '', $ready, $target);
        return $moved + $this->movePart($queue, ':delayed', $delayed, $target);
    }

    /** The limit ends the move although the application may go on adding jobs. */
    private function movePart(string $queue, string $suffix, int $limit, Queue $target): int
    {
        $moved = 0;
        $invalid = 0;
        $highestScore = $suffix === ':reserved' ? time() : '+inf';
        while ($moved + $invalid < $limit) {
            $token = bin2hex(random_bytes(8));
            $reply = $this->evaluate(self::TAKE, $queue, $suffix, $invalid, $highestScore, $token);
            if ($reply[0] === 'none') {
                break;
            } elseif ($reply[0] === 'busy') {
                usleep(100_000);
            } elseif ($reply[0] === 'invalid') {
                $invalid++;
            } else {
                [, $payload, $dueAt] = $reply;
                $attempts = (int) (json_decode($payload, true)['attempts'] ?? 0);
                $target->pushRaw($payload, $queue, ['delay' => (int) $dueAt - time(), 'attempts' => $attempts]);
                $this->evaluate(self::REMOVE, $queue, $token);
                $moved++;
            }
        }
        return $moved;
    }

    /** @return list<mixed> */
    private function evaluate(string $script, string $queue, int|string ...$arguments): array
    {
        $redis = $this->source->getConnection();
        $reply = $redis->eval($script, 1, "queues:$queue", ...$arguments);
        // phpredis returns false where Predis throws.
        return is_array($reply) ? $reply : throw new \RuntimeException("Redis: {$redis->client()->getLastError()}");
    }
}
