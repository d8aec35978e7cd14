<?php

declare(strict_types=1);

namespace App;

use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Mail\Mailable;

final class Receipt extends Mailable implements ShouldQueue
{
    use Queueable;

    public function build(): self
    {
        return $this->html('Thank you');
    }
}
