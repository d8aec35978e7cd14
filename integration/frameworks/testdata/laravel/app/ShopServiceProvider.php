<?php

declare(strict_types=1);

namespace App;

use Illuminate\Mail\Events\MessageSent;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\ServiceProvider;

final class ShopServiceProvider extends ServiceProvider
{
    public function boot(): void
    {
        require base_path('routes/web.php');
        Event::listen(WorkerStarting::class, static fn (WorkerStarting $event): bool
            => Notes::add('starting', $event->queue));
        Event::listen('order.paid', ThankCustomer::class);
        Event::listen(MessageSent::class, static fn (MessageSent $event): bool
            => Notes::add($event->message->getSubject(), 'sent by ' . PHP_SAPI));
    }
}
