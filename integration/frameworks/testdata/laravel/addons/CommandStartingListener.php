<?php

declare(strict_types=1);

namespace Laravel\Nightwatch\Hooks;

use Illuminate\Console\Events\CommandStarting;

/** Stands in for Nightwatch, which heeds only the first command of a process. */
final class CommandStartingListener
{
    /** @param \Closure(string): void $record */
    public function __construct(private ?\Closure $record)
    {
    }

    public function __invoke(CommandStarting $event): void
    {
        $this->record?->__invoke($event->command);
        $this->record = null;
    }
}
