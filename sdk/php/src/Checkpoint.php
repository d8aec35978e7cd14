<?php

declare(strict_types=1);

namespace GoConsumer;

use Illuminate\Container\Container;

/** @internal The checkpoint of one job. Without a channel, as in a unit test, it stays in memory. */
final class Checkpoint
{
    private const MAX_BYTES = 65536;
    private const OUTAGE_DELAY_MS = 1000;

    /**
     * @param mixed $value the latest one that this worker knows
     * @param array<string, string|int> $address names the job in messages to the host
     */
    public function __construct(
        private mixed $value,
        private readonly ?Channel $channel,
        private readonly array $address,
    ) {
    }

    public function load(): mixed
    {
        if ($this->channel?->answersRequests()) {
            $this->value = $this->ask([])['checkpoint'] ?? null;
        }
        return $this->value;
    }

    /**
     * @param array<mixed> $steps the host adds them first
     * @param list<string> $skip the host saves them with the value
     */
    public function save(mixed $value, bool $wait, array $steps, array $skip): void
    {
        $json = self::encode($value);
        $channel = $this->channel;
        if ($channel === null) {
            $this->value = Json::decode($json);
            return;
        }
        // Behind a wrapper that clears the environment, the host would ignore the save.
        if (!$channel->hostKeepsCheckpoints) {
            throw new CheckpointError(
                "cannot save a checkpoint without CONSUMER_CHECKPOINTS: pass the host's environment on to the worker",
            );
        }
        self::requireNoTransaction();
        if ($channel->refusesCheckpoints) {
            throw new CheckpointError("Laravel's queue worker cannot save checkpoints: use a worker of your own");
        }
        // The value is taken from its text, because an iterator can be read only once.
        $message = ['checkpoint' => json_decode($json, false, Json::DECODE_DEPTH)];
        if ($steps) {
            $message['steps'] = (object) $steps;
        }
        if ($skip) {
            $message['skip'] = $skip;
        }
        if (!$channel->answersRequests()) {
            $this->value = Json::decode($json);
            $channel->send($this->address + $message);
            return;
        }
        $answer = $this->ask($message + ['wait' => $wait]);
        if ($answer['yield'] ?? false) {
            throw new Yielded('the job yields at its checkpoint');
        }
    }

    /**
     * @param array<string, mixed> $members
     * @return array<string, mixed> the host's answer
     */
    private function ask(array $members): array
    {
        $answer = $this->channel->ask($this->address + $members);
        if ($answer['unavailable'] ?? false) {
            throw new Defer($answer['error'], self::OUTAGE_DELAY_MS);
        }
        if (isset($answer['error'])) {
            throw new CheckpointError($answer['error']);
        }
        return $answer;
    }

    /** A worker of the application's own may have booted Laravel, whose connections it can then see. */
    private static function requireNoTransaction(): void
    {
        if (!class_exists(Container::class, false) || !Container::getInstance()->resolved('db')) {
            return;
        }
        foreach (Container::getInstance()->make('db')->getConnections() as $name => $connection) {
            if ($connection->transactionLevel() > 0) {
                throw new CheckpointError(
                    "a transaction is open on the connection $name, and its rollback would not undo the checkpoint: "
                    . 'commit first',
                );
            }
        }
    }

    private static function encode(mixed $value): string
    {
        try {
            $json = Json::encode($value);
        } catch (\JsonException $error) {
            throw new CheckpointError("invalid checkpoint: {$error->getMessage()}");
        }
        $size = strlen($json);
        if ($size > self::MAX_BYTES) {
            throw new CheckpointError("invalid checkpoint: it has $size bytes, and the limit is " . self::MAX_BYTES);
        }
        return $json;
    }
}
