<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Notes;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\Interruptible;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Bus\Dispatchable;

/** Runs until it gets a signal. Needs Laravel 13. */
final class Interrupted implements ShouldQueue, Interruptible
{
    use Dispatchable;
    use Queueable;

    private ?int $signal = null;

    public function handle(): void
    {
        Notes::add('interruptible', 'running');
        while ($this->signal === null) {
            usleep(50_000);
        }
        Notes::add('interruptible', "signal $this->signal");
    }

    public function interrupted(int $signal): void
    {
        $this->signal = $signal;
    }
}
