<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Bus\Dispatchable;
use Illuminate\Support\Facades\DB;

final class CloseOrder implements ShouldQueue
{
    use Dispatchable;
    use Queueable;

    public function __construct(private int $id)
    {
    }

    public function handle(): void
    {
        DB::transaction(fn (): bool => DB::table('done')->insert(['id' => $this->id, 'release' => 'release-1']));
    }
}
