<?php

declare(strict_types=1);

namespace GoConsumer;

/** A failed request. */
final class ApiError extends \RuntimeException
{
    /** @internal the type of a problem after which no job is stored */
    public const NOT_STORED = 'urn:consumer:not-stored';

    /** The id of the job that holds the new job's uniqueKey. */
    public readonly ?string $duplicateOf;
    /** @var 'signal'|'rejection'|'timeout'|'cancellation'|'skip'|null what came before a refused signal */
    public readonly ?string $endedBy;
    /** After a publish: whether the job may have been stored. */
    public readonly bool $unconfirmed;

    /**
     * @param int $status the HTTP status, or 0 without a response
     * @param array{type?: string, detail?: string, errors?: list<array{location?: string, value?: string}>} $problem
     */
    public function __construct(public readonly int $status, array $problem = [], ?\Throwable $cause = null)
    {
        parent::__construct($problem['detail'] ?? "unexpected HTTP $status response", $status, $cause);
        $this->unconfirmed = ($status < 300 || $status >= 500) && ($problem['type'] ?? '') !== self::NOT_STORED;
        $conflict = $status === 409 ? $problem['errors'][0] ?? [] : [];
        $isSignal = ($conflict['location'] ?? '') === 'body.step';
        $value = $conflict['value'] ?? null;
        $this->duplicateOf = $isSignal ? null : $value;
        $this->endedBy = $isSignal ? $value : null;
    }
}
