<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Worker;
use Illuminate\Queue\QueueManager;

/** Adds the queue connections consumer, consumer-outbox and consumer-postgres, and the command consumer:work. */
final class ServiceProvider extends \Illuminate\Support\ServiceProvider
{
    private const DRIVERS = ['consumer', 'consumer-outbox', 'consumer-postgres'];

    public function register(): void
    {
        $this->app->singleton(Worker::class);
        $config = $this->app->make('config');
        foreach (self::DRIVERS as $driver) {
            $own = $config->get("queue.connections.$driver", []);
            $config->set("queue.connections.$driver", $own + ['driver' => $driver, 'queue' => 'default']);
        }
        $this->callAfterResolving('queue', function (QueueManager $manager): void {
            foreach (self::DRIVERS as $driver) {
                $manager->addConnector($driver, static fn (): Connector => new Connector());
            }
        });
    }

    public function boot(): void
    {
        $this->commands([WorkCommand::class]);
    }
}
