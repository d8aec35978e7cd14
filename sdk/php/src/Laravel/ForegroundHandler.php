<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Queue\CallQueuedHandler;

/** @internal Keeps `consumer debug` from advancing a job's batch or chain, and from releasing its unique lock. */
final class ForegroundHandler extends CallQueuedHandler
{
    protected function ensureNextJobInChainIsDispatched($command): void
    {
        if (!self::isDebugged($command)) {
            parent::ensureNextJobInChainIsDispatched($command);
        }
    }

    protected function ensureSuccessfulBatchJobIsRecorded($command): void
    {
        if (!self::isDebugged($command)) {
            parent::ensureSuccessfulBatchJobIsRecorded($command);
        }
    }

    protected function ensureUniqueJobLockIsReleased($command): void
    {
        if (!self::isDebugged($command)) {
            parent::ensureUniqueJobLockIsReleased($command);
        }
    }

    /** False for a job that the debugged one runs with dispatchSync(). */
    private static function isDebugged(object $command): bool
    {
        return !isset($command->job) || $command->job instanceof QueuedJob;
    }
}
