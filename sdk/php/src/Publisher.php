<?php

declare(strict_types=1);

namespace GoConsumer;

/** Publishes jobs: Client, Outbox, PostgresQueue, RedisQueue, or FakeClient in a test. */
interface Publisher
{
    /** Returns once the job is stored. Failures are not retried. */
    public function publish(NewJob $job): JobRef;

    /**
     * Publishes several jobs. If one is invalid, none is published.
     *
     * @param iterable<NewJob> $jobs
     * @return list<JobRef>
     * @throws BatchError if a broker refuses some
     */
    public function publishBatch(iterable $jobs): array;
}
