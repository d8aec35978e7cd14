<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Notes;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Bus\Dispatchable;

/** Notes which application, code and .env have run it. */
final class Report implements ShouldQueue
{
    use Dispatchable;
    use Queueable;

    private const CODE = 'release-1';

    public function __construct(private string $subject)
    {
    }

    public function handle(): void
    {
        Notes::add($this->subject, config('app.name') . ' code=' . self::CODE . ' env=' . config('app.release'));
    }
}
