<?php

declare(strict_types=1);

namespace App;

use Illuminate\Contracts\Queue\ShouldQueue;

final class ThankCustomer implements ShouldQueue
{
    public function handle(string $subject): void
    {
        Notes::add($subject, 'heard by ' . PHP_SAPI);
    }
}
