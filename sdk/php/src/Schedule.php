<?php

declare(strict_types=1);

namespace GoConsumer;

/** A run-time schedule, which publishes a job at fixed times. It has either cron or every. */
final class Schedule implements \JsonSerializable
{
    /**
     * @param array<mixed>|object|null $payload
     * @param ?string $every an interval such as 90s or 10m
     * @param ?string $timezone of cron; the default is UTC
     * @param 'latest'|'all'|'skip'|null $missed
     * @param ?string $process optional if exactly one process takes the type
     * @param array<string, mixed> $meta
     */
    public function __construct(
        public readonly string $name,
        public readonly string $type,
        public readonly array|object|null $payload = null,
        public readonly ?string $cron = null,
        public readonly ?string $every = null,
        public readonly ?string $timezone = null,
        public readonly ?string $missed = null,
        public readonly ?string $process = null,
        public readonly array $meta = [],
    ) {
    }

    /** @return array<string, mixed> the members other than the name */
    public function jsonSerialize(): array
    {
        $members = ['name' => null, 'meta' => $this->meta ? (object) $this->meta : null] + get_object_vars($this);
        return array_filter($members, static fn (mixed $value): bool => $value !== null);
    }
}
