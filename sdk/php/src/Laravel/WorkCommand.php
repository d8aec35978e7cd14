<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Channel;
use GoConsumer\Defer;
use GoConsumer\Errors;
use GoConsumer\Fail;
use GoConsumer\Job;
use GoConsumer\Json;
use GoConsumer\Unregistered;
use GoConsumer\Worker;
use Illuminate\Console\Command;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\WorkerInterrupted;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Queue\Events\WorkerStopping;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Queue\WorkerStopReason;

/** The resident worker that a host starts. Its options are those of queue:work. */
final class WorkCommand extends Command
{
    use ReportsSetupErrors;

    /** The host's job type for a waiting job that was cancelled. */
    private const CANCEL_NOTICE = 'consumer.cancelled';
    /** A worker needs these to hand a job back and exit, also after a deploy has deleted its release. */
    private const PRELOADED = [
        Job::class, Json::class, QueuedJob::class, Defer::class,
        WorkerInterrupted::class, WorkerStopping::class, WorkerStopReason::class,
    ];

    /** @var string */
    protected $signature = 'consumer:work' . WorkOptions::SIGNATURE . '
        {--stop-host : Set by consumer:run if Queue::forward() has changed its queues}';

    /** @var string */
    protected $description = 'Run queued jobs as a worker of a consumer host';

    private ?Sentinel $sentinel = null;
    private QueueWorker $queueWorker;
    /** Whether `consumer debug` runs the job. */
    private bool $foreground = false;

    public function handle(Worker $worker): int
    {
        if (getenv(SentinelProcess::VARIABLE) !== false) {
            $this->cleanUp(Json::decode(stream_get_contents(STDIN)));
            return 0;
        }
        $options = new WorkOptions($this);
        if (getenv('CONSUMER_PIPES') === false && stream_isatty(STDIN)) {
            throw new SetupError('A host starts this command. Use `php artisan consumer:run`.');
        }
        $this->foreground = getenv('CONSUMER_FOREGROUND') !== false;
        $this->queueWorker = new QueueWorker($this->laravel, $options, $this->foreground);
        $this->laravel->instance(QueueWorker::class, $this->queueWorker);
        if ($this->foreground) {
            $this->laravel->bind(CallQueuedHandler::class, ForegroundHandler::class);
        } else {
            $this->laravel->make('events')->listen(JobFailed::class, $this->recordFailure(...));
            $this->laravel->make('events')->listen(JobProcessing::class, $this->forgetReplayed(...));
        }
        $worker->handle('*', $this->runJob(...));
        $worker->handle(self::CANCEL_NOTICE, $this->failCancelled(...));
        $this->serve($worker, $options);
        $this->queueWorker->announceStop();
        return 0;
    }

    /** @param array{job: array<string, mixed>, cancel: string} $notes on a job that the host has stopped */
    private function cleanUp(array $notes): void
    {
        $this->laravel->make('events')->listen(JobFailed::class, $this->recordFailure(...));
        // A job that is cancelled as it starts gets a notice too, which may have failed it already.
        $mayHaveNotice = $notes['cancel'] === 'cancelled' && $this->option('queue') !== null;
        if ($mayHaveNotice && $this->hasFailureRow($this->queued(new Job(...$notes['job'])))) {
            $notes['hasFailed'] = true;
        }
        $this->laravel->make(CleanUp::class)->after($notes, $this->argument('connection'));
    }

    private function serve(Worker $worker, WorkOptions $options): void
    {
        array_map(class_exists(...), self::PRELOADED);
        $loops = $options->queues !== [] && !$this->foreground;
        if ($loops) {
            // After a deploy, the host is in the old release until its reload has ended.
            chdir($this->laravel->basePath());
        }
        $trapsSignals = $loops && $this->queueWorker->trapSignals();
        $this->queueWorker->announce(WorkerStarting::class);
        $channel = new Channel(
            wantsCancellations: !$this->foreground && Sentinel::isAvailable(),
            wantsStopSignal: $trapsSignals,
            attempts: $this->queueWorker->workerOptions->maxTries,
        );
        // Laravel would take a yield for a failure, and the sentinel would read the host's answers.
        $channel->refusesCheckpoints = true;
        if ($channel->cancels) {
            $this->startSentinel($worker, $channel, $trapsSignals);
        }
        if (!$loops) {
            $worker->serve($channel);
            return;
        }
        if ($this->option('stop-host')) {
            // A reload cannot change a host's processes. Supervisor starts it again, as it does with queue:work.
            $text = 'Queue::forward() has changed the queues of consumer:run, so it stops and must be started again.';
            $channel->send(['output' => $text, 'level' => 'warn']);
            $channel->send(['host' => 'stop']);
        }
        $connection = $this->laravel->make('queue')->connection($options->connection);
        $this->queueWorker->loop = new WorkLoop($this->queueWorker, $connection, $channel, $options);
        $worker->serve($channel, $this->queueWorker->loop->awaitCall(...));
    }

    private function startSentinel(Worker $worker, Channel $channel, bool $trapsSignals): void
    {
        $this->sentinel = new Sentinel($channel, [PHP_BINARY, ...$_SERVER['argv']], $trapsSignals);
        $this->laravel->instance(Sentinel::class, $this->sentinel);
        $this->laravel->bindIf(CallQueuedHandler::class, WatchedHandler::class);
        $worker->use($this->sentinel->watch(...));
    }

    private function runJob(Job $job): void
    {
        $queued = $this->queued($job);
        $this->queueWorker->admit($queued, isAttempt: is_string($job->payload['job'] ?? null));
        self::requireClass($job);
        $this->queueWorker->attempt($queued);
    }

    /** Fails a job that was cancelled while it waited, which releases its unique lock and counts it in its batch. */
    private function failCancelled(Job $notice): void
    {
        $envelope = $notice->payload;
        if (!is_string($envelope['payload']['job'] ?? null)) {
            throw new Fail("tracking has no payload of Laravel for job {$envelope['jobId']}, so nothing is released");
        }
        $job = new Job($envelope['payload'], $envelope['jobId'], $envelope['jobType'], $envelope['meta'] ?? []);
        $queued = $this->queued($job);
        $this->queueWorker->admit($this->queued($notice), isAttempt: false);
        self::requireClass($job);
        // The notice may be a repeat, or the job may have been starting and has been failed by its worker.
        if ($this->hasFailureRow($queued)) {
            return;
        }
        try {
            $queued->fail(new JobCancelled("{$queued->resolveName()} was cancelled."));
        } catch (\Throwable $error) {
            $this->queueWorker->report($error);
            throw new Fail(Errors::describe($error));
        }
    }

    private function queued(Job $job): QueuedJob
    {
        return new QueuedJob($this->laravel, $job, $this->foreground, $this->sentinel, $this->argument('connection'));
    }

    /** Leaves a job of a newer or broken release, or of another producer, to the process's `unregistered` setting. */
    private static function requireClass(Job $job): void
    {
        if (!is_string($job->payload['job'] ?? null)) {
            throw new Unregistered(
                "the worker has no handler for job type $job->type, and the payload is not from Laravel's dispatch()",
            );
        }
        $class = $job->payload['data']['commandName'] ?? null;
        try {
            $missing = is_string($class) && !class_exists($class);
        } catch (\CompileError $error) { // a retry would use one of the job's tries
            throw new Unregistered("the class $class does not load: " . Errors::describe($error));
        }
        if ($missing) {
            throw new Unregistered("the application has no class $class");
        }
    }

    /** Removes a replayed dead letter from failed_jobs, as queue:retry would. */
    private function forgetReplayed(JobProcessing $event): void
    {
        if ($event->job instanceof QueuedJob && $event->job->isReplayed()) {
            $this->forgetFailure($event->job);
        }
    }

    private function recordFailure(JobFailed $event): void
    {
        $job = $event->job;
        if (!$job instanceof QueuedJob) {
            return;
        }
        $this->forgetFailure($job); // a cancelled job may have been run again, and the table's uuid is unique
        $failer = $this->laravel->make('queue.failer');
        $failer->log($event->connectionName, $job->getQueue(), $job->getRawBody(), $event->exception);
    }

    private function hasFailureRow(QueuedJob $job): bool
    {
        $failer = $this->laravel->make('queue.failer');
        return $failer instanceof DatabaseUuidFailedJobProvider && $failer->find($job->uuid()) !== null;
    }

    private function forgetFailure(QueuedJob $job): void
    {
        $failer = $this->laravel->make('queue.failer');
        if ($failer instanceof DatabaseUuidFailedJobProvider && $job->uuid() !== null) {
            $failer->forget($job->uuid());
        }
    }
}
