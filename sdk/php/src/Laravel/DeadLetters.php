<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Console\FlushFailedCommand;
use Illuminate\Queue\Events\JobRetryRequested;

/** @internal Deletes the dead letters of the jobs that Laravel's commands remove from failed_jobs. */
final class DeadLetters
{
    /** It keeps a command line far below the system's limit. */
    private const IDS_PER_CALL = 1000;

    private \DateTimeImmutable $startedAt;
    /** @var list<object> rows of failed_jobs, without their payloads */
    private array $leaving = [];

    public function __construct(private readonly Application $app, private readonly HostProgram $host)
    {
        $this->startedAt = new \DateTimeImmutable();
    }

    public function commandStarting(CommandStarting $event): void
    {
        $this->startedAt = new \DateTimeImmutable();
        $this->leaving = [];
        if ($event->command !== 'queue:forget') {
            return;
        }
        // The input may not be bound to the command yet, and the id is its last word.
        $words = explode(' ', (string) $event->input);
        $id = trim((string) last(preg_grep('/^-/', $words, PREG_GREP_INVERT)), "'");
        $row = rescue(fn (): ?object => $this->app->make('queue.failer')->find($id), report: false);
        if ($row !== null) {
            $this->note($row);
        }
    }

    public function retryRequested(JobRetryRequested $event): void
    {
        if ($this->leaving === [] && $this->host->hosts($event->job->connection)) {
            $this->awaitNextSecond();
        }
        $this->note($event->job);
    }

    public function commandFinished(CommandFinished $event): void
    {
        if ($event->exitCode !== 0) {
            return;
        }
        try {
            $this->purgeLeaving();
            if ($event->command === 'queue:prune-failed' || $event->command === 'queue:flush' && self::mayFlush()) {
                $hours = $event->input->hasOption('hours') ? (float) $event->input->getOption('hours') : 0;
                $this->purgeOlderThan($hours);
            }
        } catch (\Exception $error) {
            // Laravel's part has succeeded, so the command must not look as if it had to be repeated.
            $event->output->writeln("<comment>The dead letters remain: {$error->getMessage()}</comment>");
        }
    }

    /** A dead letter has its time in whole seconds. After this wait, that tells an old one from a new one. */
    private function awaitNextSecond(): void
    {
        $next = time() + 1;
        usleep(max((int) ceil(($next - microtime(true)) * 1_000_000), 0));
        $this->startedAt = new \DateTimeImmutable("@$next");
    }

    private function note(object $row): void
    {
        $uuid = json_decode($row->payload, true)['uuid'] ?? null;
        if ($uuid !== null && $this->host->hosts($row->connection)) {
            $this->leaving[] = (object) ['connection' => $row->connection, 'queue' => $row->queue, 'uuid' => $uuid];
        }
    }

    /** A retried job that has failed again since the command started keeps its new dead letter. */
    private function purgeLeaving(): void
    {
        $groups = [];
        foreach ($this->leaving as $row) {
            $groups[$row->connection][$row->queue][] = $row->uuid;
        }
        $this->leaving = [];
        foreach ($groups as $connection => $queues) {
            foreach ($queues as $queue => $uuids) {
                foreach (array_chunk($uuids, self::IDS_PER_CALL) as $ids) {
                    $this->purge((string) $connection, (string) $queue, '--ids=' . implode(',', $ids), hours: 0);
                }
            }
        }
    }

    /** Dead letters with another reason have never had a row in failed_jobs. */
    private function purgeOlderThan(float $hours): void
    {
        $connection = $this->app->make('config')->get('queue.default');
        if (!$this->host->hosts($connection)) {
            return;
        }
        foreach (array_unique($this->host->connection($connection)->knownQueues([])) as $queue) {
            $this->purge($connection, $queue, '--reason=failed', $hours);
        }
    }

    private function purge(string $connection, string $queue, string $filter, float $hours): void
    {
        $until = $this->startedAt->modify('-' . (int) ($hours * 3600) . ' seconds')->format(DATE_RFC3339_EXTENDED);
        $this->host->runFor($connection, $queue, ['dlq', 'purge', $filter, "--until=$until"]);
    }

    /** A prohibited queue:flush deletes nothing, and still exits with code 0. */
    private static function mayFlush(): bool
    {
        $class = new \ReflectionClass(FlushFailedCommand::class);
        return !$class->getStaticPropertyValue('prohibitedFromRunning', false);
    }
}
