<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Sends commands through phpredis or Predis, past the client's key prefix and serializer. */
final class RedisCommands
{
    public function __construct(private readonly object $client)
    {
        $supported = $client instanceof \Redis || $client instanceof \RedisCluster || $client instanceof \Predis\Client;
        if (!$supported) {
            throw new \InvalidArgumentException(
                'RedisQueue needs a Redis, RedisCluster or Predis\Client, not ' . get_debug_type($client),
            );
        }
    }

    /**
     * Returns the reply of a command whose reply is never nil, or throws the server's error.
     *
     * @param string $key selects the node of a Cluster
     * @param list<string|int> $command
     */
    public function call(string $key, array $command): mixed
    {
        if ($this->client instanceof \Predis\Client) {
            $reply = $this->client->executeRaw($command, $failed);
            return $failed ? throw new \RuntimeException($reply) : $reply;
        }
        if ($this->client->getMode() !== \Redis::ATOMIC) {
            throw new \RuntimeException('the client is in MULTI or a pipeline, where no reply can be checked');
        }
        $this->client->clearLastError();
        $reply = $this->client instanceof \RedisCluster
            ? $this->client->rawCommand($key, ...$command)
            : $this->client->rawCommand(...$command);
        return $reply === false ? throw new \RuntimeException($this->client->getLastError() ?? 'no reply') : $reply;
    }
}
