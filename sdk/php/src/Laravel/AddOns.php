<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Console\Application as Artisan;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Contracts\Config\Repository;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Events\Dispatcher;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Output\NullOutput;

/**
 * @internal Introduces a worker to the add-ons that know only queue:work, and would record it as one endless command.
 * The command keeps its name, because an application may compare that with consumer:work.
 */
final class AddOns
{
    private const WORKER = 'consumer:work';
    private const NIGHTWATCH_LISTENER = 'Laravel\Nightwatch\Hooks\CommandStartingListener';

    /** Call it before the providers boot. */
    public static function introduceWorker(Application $app): void
    {
        if (($_SERVER['argv'][1] ?? null) !== self::WORKER) {
            return;
        }
        $app->booting(static fn () => self::tellTelescope($app->make('config')));
        if (class_exists(self::NIGHTWATCH_LISTENER)) {
            Artisan::starting(static fn () => self::tellNightwatch($app->make('events')));
        }
    }

    /** Telescope records only the jobs of a command that it ignores. */
    private static function tellTelescope(Repository $config): void
    {
        if ($config->has('telescope')) {
            $config->push('telescope.ignore_commands', self::WORKER);
        }
    }

    /** Nightwatch has no such setting, but it chooses its hooks by the first command that it hears of. */
    private static function tellNightwatch(Dispatcher $events): void
    {
        foreach ($events->getRawListeners()[CommandStarting::class] ?? [] as $listener) {
            $owner = $listener instanceof \Closure ? (new \ReflectionFunction($listener))->getClosureThis() : $listener;
            if (is_a($owner, self::NIGHTWATCH_LISTENER)) {
                $listener(new CommandStarting('queue:work', new ArgvInput(), new NullOutput()));
            }
        }
    }
}
