<?php

declare(strict_types=1);

namespace GoConsumer;

/** Makes a bulk handler run again with each half of its jobs, until those that cause the error are alone. */
final class Split extends \Exception
{
    /** @param \Throwable $cause the error of a job that is alone */
    public function __construct(public readonly \Throwable $cause)
    {
        parent::__construct($cause->getMessage(), 0, $cause);
    }
}
