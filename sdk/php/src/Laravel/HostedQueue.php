<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/** @internal A queue connection from which the host's config can be derived. */
interface HostedQueue
{
    /**
     * Returns the sections of the config that say where the jobs and the stores are.
     *
     * @return array<string, array<string, mixed>>
     * @throws SetupError
     */
    public function hostConfig(): array;

    /**
     * Returns the queues that the operator's commands should know, which include the given ones from now on.
     *
     * @param list<string> $served
     * @return list<string>
     */
    public function knownQueues(array $served): array;
}
