<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Notes;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Queue\Middleware\WithoutOverlapping;

/** Holds two locks that do not expire. */
final class Exclusive extends Scripted implements ShouldBeUnique
{
    /** @return list<object> */
    public function middleware(): array
    {
        return [new WithoutOverlapping($this->subject)];
    }

    public function uniqueId(): string
    {
        return $this->subject;
    }

    public function handle(): void
    {
        Notes::add("$this->subject id", $this->job->getJobId());
        parent::handle();
    }
}
