<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Channel;
use GoConsumer\Errors;
use GoConsumer\Job;
use GoConsumer\Json;
use GoConsumer\Unregistered;
use GoConsumer\Worker;
use Illuminate\Console\Command;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Queue\WorkerOptions;

/** The resident worker that a host starts. Its options are those of queue:work. */
final class WorkCommand extends Command
{
    /** @var string */
    protected $signature = 'consumer:work
        {--name=default : Name of the worker}
        {--tries=1 : Attempts of a job that sets none; 0 for no limit}
        {--backoff=0 : Seconds before the retry of a job that sets none, or a list such as 1,5,10}
        {--timeout=60 : Seconds that a job may run if it sets none; 0 for no limit}
        {--memory=128 : MiB above which the worker is replaced; 0 for no limit}
        {--force : Run jobs in maintenance mode too}';

    /** @var string */
    protected $description = 'Run queued jobs as a worker of a consumer host';

    private ?Sentinel $sentinel = null;

    public function handle(Worker $worker): int
    {
        if (getenv(SentinelProcess::VARIABLE) !== false) {
            $this->laravel->make('events')->listen(JobFailed::class, $this->recordFailure(...));
            $this->laravel->make(CleanUp::class)->after(Json::decode(stream_get_contents(STDIN)));
            return 0;
        }
        $problem = $this->usageProblem();
        if ($problem !== null) {
            $this->error($problem);
            return 2;
        }
        $foreground = getenv('CONSUMER_FOREGROUND') !== false;
        $queueWorker = new QueueWorker(
            $this->laravel->make('queue.worker'),
            $this->laravel->make('cache.store'),
            $this->workerOptions(),
            $foreground,
        );
        if ($foreground) {
            $this->laravel->bind(CallQueuedHandler::class, ForegroundHandler::class);
        } else {
            $this->laravel->make('events')->listen(JobFailed::class, $this->recordFailure(...));
            $this->laravel->make('events')->listen(JobProcessing::class, $this->forgetReplayed(...));
        }
        $worker->handle('*', function (Job $job) use ($queueWorker, $foreground): void {
            self::requireClass($job);
            $queueWorker->attempt(new QueuedJob($this->laravel, $job, $foreground, $this->sentinel));
        });
        $channel = new Channel(wantsCancellations: !$foreground && Sentinel::isAvailable());
        if ($channel->cancels) {
            $this->startSentinel($worker, $channel);
        }
        $worker->serve($channel);
        return $queueWorker->stop(0, $this->workerOptions());
    }

    private function startSentinel(Worker $worker, Channel $channel): void
    {
        $this->sentinel = new Sentinel($channel, [PHP_BINARY, ...$_SERVER['argv']]);
        $this->laravel->instance(Sentinel::class, $this->sentinel);
        $this->laravel->bindIf(CallQueuedHandler::class, WatchedHandler::class);
        $worker->use($this->sentinel->watch(...));
    }

    private function usageProblem(): ?string
    {
        foreach (['tries', 'backoff', 'timeout', 'memory'] as $name) {
            $pattern = $name === 'backoff' ? '/^\d+(,\d+)*$/D' : '/^\d+$/D';
            if (!preg_match($pattern, (string) $this->option($name))) {
                return "--$name must be a whole number of 0 or more";
            }
        }
        if (getenv('CONSUMER_PIPES') === false && stream_isatty(STDIN)) {
            return 'A host starts this command: make it the worker in consumer.yaml, and use `consumer run --all`.';
        }
        return null;
    }

    private function workerOptions(): WorkerOptions
    {
        $options = new WorkerOptions();
        $options->name = $this->option('name');
        $options->maxTries = (int) $this->option('tries');
        $options->backoff = (string) $this->option('backoff');
        $options->timeout = (int) $this->option('timeout');
        $options->memory = (int) $this->option('memory');
        $options->force = (bool) $this->option('force');
        return $options;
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

    private function forgetFailure(QueuedJob $job): void
    {
        $failer = $this->laravel->make('queue.failer');
        if ($failer instanceof DatabaseUuidFailedJobProvider && $job->uuid() !== null) {
            $failer->forget($job->uuid());
        }
    }
}
