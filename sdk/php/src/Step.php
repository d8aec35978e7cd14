<?php

declare(strict_types=1);

namespace GoConsumer;

/** A named job that is published once the steps that it needs have ended, or a wait for a signal. */
final class Step implements \JsonSerializable
{
    /**
     * @param array<mixed>|object|null $payload
     * @param list<string> $needs
     * @param 'succeeded'|'always'|'failed'|'fallback'|'any'|'first'|null $when
     * @param ?string $process optional if exactly one process takes the type
     * @param array<string, mixed> $meta
     * @param ?Signal $signal takes the place of the type and of the job's other members
     */
    public function __construct(
        public readonly string $name,
        public readonly string $type = '',
        public readonly array|object|null $payload = null,
        public readonly array $needs = [],
        public readonly ?string $when = null,
        public readonly ?string $process = null,
        public readonly array $meta = [],
        public readonly string|int|null $priority = null,
        public readonly ?int $delayMs = null,
        public readonly ?int $maxAttempts = null,
        public readonly ?Signal $signal = null,
    ) {
        if (($type === '') === ($signal === null)) {
            throw new \InvalidArgumentException("step $name needs either a type or a signal");
        }
    }

    /**
     * Returns a copy that also needs the named steps.
     *
     * @param list<string> $names
     */
    public function after(array $names): self
    {
        return new self(...['needs' => array_unique([...$this->needs, ...$names])] + get_object_vars($this));
    }

    /** @return array<string, mixed> */
    public function jsonSerialize(): array
    {
        return array_filter([
            'type' => $this->signal ? null : $this->type,
            'signal' => $this->signal,
            'payload' => $this->payload,
            'needs' => array_map(strval(...), array_values($this->needs)) ?: null, // array keys turn "7" into 7
            'when' => $this->when,
            'process' => $this->process,
            'meta' => $this->meta ? (object) $this->meta : null,
            'priority' => $this->priority,
            'delay_ms' => $this->delayMs,
            'max_attempts' => $this->maxAttempts,
        ], static fn (mixed $value): bool => $value !== null);
    }
}
