<?php

declare(strict_types=1);

namespace GoConsumer;

/** The awaited job is complete, but its result could not be stored. */
final class ResultNotStored extends \RuntimeException
{
    /** @param array<string, mixed> $job its tracking record */
    public function __construct(public readonly array $job)
    {
        parent::__construct("job {$job['id']} is complete, but its result was not stored: " . ($job['error'] ?? ''));
    }
}
