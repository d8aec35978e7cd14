<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Job;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Middleware\WithoutOverlapping;

/** @internal Does in a new process what a job would have done if the host had not stopped it. */
final class CleanUp extends CallQueuedHandler
{
    /** @param array{job: array<string, mixed>, cancel: string, holdsLocks?: true, hasFailed?: true} $notes */
    public function after(array $notes, ?string $connection): void
    {
        $job = new QueuedJob($this->container, new Job(...$notes['job']), connection: $connection);
        try {
            if (isset($notes['holdsLocks'])) {
                $this->releaseOverlapLocks($job);
            }
        } finally {
            // After a timeout or a shutdown, the job runs again.
            if ($notes['cancel'] === 'cancelled' && !isset($notes['hasFailed'])) {
                $job->fail(new JobCancelled("{$job->resolveName()} was cancelled."));
            }
        }
    }

    private function releaseOverlapLocks(QueuedJob $job): void
    {
        $command = $this->setJobInstanceIfNecessary($job, $this->getCommand($job->payload()['data']));
        $own = method_exists($command, 'middleware') ? $command->middleware() : [];
        foreach (array_merge($own, $command->middleware ?? []) as $middleware) {
            if ($middleware instanceof WithoutOverlapping) {
                $this->container->make(Repository::class)->lock($middleware->getLockKey($command))->forceRelease();
            }
        }
    }
}
