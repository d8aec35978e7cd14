<?php

declare(strict_types=1);

namespace GoConsumer;

/** A failed request. */
final class ApiError extends \RuntimeException
{
    /** The id of the job that holds the new job's uniqueKey. */
    public readonly ?string $duplicateOf;

    /**
     * @param int $status the HTTP status, or 0 without a response
     * @param array{detail?: string, errors?: list<array{value?: string}>} $problem
     */
    public function __construct(public readonly int $status, array $problem = [], ?\Throwable $cause = null)
    {
        parent::__construct($problem['detail'] ?? "unexpected HTTP $status response", $status, $cause);
        $this->duplicateOf = $status === 409 ? $problem['errors'][0]['value'] ?? null : null;
    }
}
