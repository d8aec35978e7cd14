<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Worker;
use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Queue\Events\JobRetryRequested;
use Illuminate\Queue\Events\WorkerStopping;
use Illuminate\Queue\QueueManager;
use Illuminate\Support\Arr;

/** Adds the queue connections and the artisan commands. */
final class ServiceProvider extends \Illuminate\Support\ServiceProvider
{
    private const DRIVERS = ['consumer', 'consumer-redis', 'consumer-outbox', 'consumer-postgres'];
    /** consumer-redis takes these settings from Laravel's connection redis. */
    private const INHERITED = ['connection', 'queue', 'after_commit'];

    public function register(): void
    {
        AddOns::introduceWorker($this->app);
        $this->app->singleton(Worker::class);
        $this->app->singleton(DeadLetters::class);
        $config = $this->app->make('config');
        $inherited = [
            'consumer-redis' => Arr::only($config->get('queue.connections.redis', []), self::INHERITED),
        ];
        foreach (self::DRIVERS as $driver) {
            $own = $config->get("queue.connections.$driver", []);
            $own += $inherited[$driver] ?? [];
            $config->set("queue.connections.$driver", $own + ['driver' => $driver, 'queue' => 'default']);
        }
        $this->callAfterResolving('queue', function (QueueManager $manager): void {
            foreach (self::DRIVERS as $driver) {
                $manager->addConnector($driver, static fn (): Connector => new Connector());
            }
        });
        // This precedes the application's listeners, which may be slow or end the event.
        $this->app->make('events')->listen(WorkerStopping::class, function (): void {
            if ($this->app->bound(QueueWorker::class)) {
                $this->app->make(QueueWorker::class)->replyIfTimedOut();
            }
        });
    }

    public function boot(): void
    {
        $this->commands([
            RunCommand::class, OperatorCommand::class, MoveCommand::class, ConfigCommand::class, WorkCommand::class,
        ]);
        $events = $this->app->make('events');
        $events->listen(CommandStarting::class, [DeadLetters::class, 'commandStarting']);
        $events->listen(JobRetryRequested::class, [DeadLetters::class, 'retryRequested']);
        $events->listen(CommandFinished::class, [DeadLetters::class, 'commandFinished']);
    }
}
