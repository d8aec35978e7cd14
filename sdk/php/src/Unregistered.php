<?php

declare(strict_types=1);

namespace GoConsumer;

/** The worker's code does not know the job. The process's `unregistered` setting decides what happens to it. */
class Unregistered extends Outcome
{
    public const STATUS = 'UNREGISTERED';
}
