<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Console\Application as Artisan;

/**
 * @internal Presents consumer:work as queue:work, by which add-ons know a worker. Telescope looks for that name in
 * the process's arguments, and Nightwatch in the event CommandStarting.
 */
final class WorkerName
{
    private const OURS = 'consumer:work';
    private const LARAVELS = 'queue:work';

    /** @var list<string>|null is null unless this process is a worker */
    private static ?array $original = null;

    /** Call it before the providers boot. Artisan has its own copy of the arguments, so it still runs consumer:work. */
    public static function adopt(): void
    {
        if (($_SERVER['argv'][1] ?? null) === self::OURS) {
            self::$original = $_SERVER['argv'];
            $_SERVER['argv'][1] = self::LARAVELS;
        }
    }

    /** Call it after the command is registered, so that it keeps its key and does not replace Laravel's command. */
    public static function renameCommand(): void
    {
        if (self::$original !== null) {
            Artisan::starting(static function (Artisan $artisan): void {
                $artisan->get(self::OURS)->setName(self::LARAVELS);
            });
        }
    }

    /** @return list<string> the arguments that start this command again */
    public static function originalArguments(): array
    {
        return self::$original ?? $_SERVER['argv'];
    }
}
