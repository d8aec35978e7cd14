<?php

declare(strict_types=1);

namespace App;

use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Support\Facades\Event;
use Laravel\Nightwatch\Hooks\CommandStartingListener;

/** Notes under the subject "command" how a process that has run a job was named. */
final class CommandLog
{
    /** @var list<string> */
    private array $names = [];
    private bool $hasRunJob = false;

    public function listen(): void
    {
        $this->names[] = 'boots as ' . ($_SERVER['argv'][1] ?? '');
        $this->names[] = 'Telescope ignores ' . implode(',', config('telescope.ignore_commands', []));
        Event::listen(CommandStarting::class, (new CommandStartingListener($this->noteForNightwatch(...)))(...));
        Event::listen(function (CommandStarting|CommandFinished $event): void {
            $this->names[] = class_basename($event) . " $event->command";
        });
        Event::listen(JobProcessing::class, function (): void {
            $this->hasRunJob = true;
        });
        app()->terminating(function (): void {
            foreach ($this->hasRunJob ? $this->names : [] as $name) {
                Notes::add('command', $name);
            }
        });
    }

    private function noteForNightwatch(string $command): void
    {
        $this->names[] = "Nightwatch records $command";
    }
}
