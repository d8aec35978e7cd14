<?php

declare(strict_types=1);

namespace GoConsumer;

/**
 * Ends a run whose checkpoint is saved. The job continues at once in another run, without using an attempt.
 * It is no Outcome, so that `catch (\Exception)` does not catch it.
 */
final class Yielded extends \Error
{
    public const STATUS = 'RETRY';

    public function __construct(string $message = '', public readonly int $delayMs = 0)
    {
        parent::__construct($message);
    }
}
