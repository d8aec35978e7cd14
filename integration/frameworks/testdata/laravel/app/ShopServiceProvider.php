<?php

declare(strict_types=1);

namespace App;

use Illuminate\Mail\Events\MessageSent;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\ServiceProvider;

final class ShopServiceProvider extends ServiceProvider
{
    public function boot(): void
    {
        require base_path('routes/web.php');
        Event::listen(WorkerStarting::class, static fn (WorkerStarting $event): bool
            => Notes::add('starting', $event->queue));
        if (env('LOG_EVENTS')) {
            Event::listen('Illuminate\Queue\Events\*', (new EventLog())->note(...));
        }
        if (env('LOG_COMMANDS')) {
            (new CommandLog())->listen();
        }
        if (env('FORWARD_TO')) {
            Queue::forward('former', env('FORWARD_TO'));
        }
        Event::listen('order.paid', ThankCustomer::class);
        Event::listen(MessageSent::class, static fn (MessageSent $event): bool
            => Notes::add($event->message->getSubject(), 'sent by ' . PHP_SAPI));
    }
}
