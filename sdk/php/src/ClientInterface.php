<?php

declare(strict_types=1);

namespace GoConsumer;

/** The methods of Client and FakeClient, apart from those of SignalSender. A failed request throws ApiError. */
interface ClientInterface extends Publisher
{
    /** @return array<string, mixed> the job's tracking record */
    public function get(JobRef $job): array;

    /** Cancels a waiting or running job. */
    public function cancel(JobRef $job): void;

    /** Moves a waiting job to a time, or to a delay from now. Pass exactly one of them. */
    public function reschedule(JobRef $job, ?\DateTimeInterface $at = null, ?int $delayMs = null): void;

    /**
     * Returns the job's result. The wait continues while the host restarts.
     *
     * @throws JobFailed|ResultNotStored|WaitTimeout
     */
    public function wait(JobRef $job, int $timeoutMs = 60_000): mixed;

    /**
     * Returns the workflow's id. Submitting a stored id again changes nothing.
     *
     * @param Step|Steps|iterable<Step|Steps> $steps
     */
    public function submitWorkflow(
        Step|Steps|iterable $steps,
        ?string $id = null,
        ?string $name = null,
        ?int $timeoutMs = null,
        ?int $retentionMs = null,
    ): string;

    /** @return array<string, mixed> the workflow's status */
    public function getWorkflow(string $id): array;

    /**
     * @return array<string, mixed> the status after success
     * @throws WorkflowFailed|WaitTimeout
     */
    public function waitWorkflow(string $id, int $timeoutMs = 60_000): array;

    /**
     * Yields the matching steps, reading a page at a time.
     *
     * @return \Generator<int, array<string, mixed>>
     */
    public function workflowSteps(
        string $id,
        ?string $name = null,
        ?string $neededBy = null,
        ?string $state = null,
        ?string $process = null,
        ?string $type = null,
        bool $results = true,
        ?string $cursor = null,
    ): \Generator;

    /**
     * Adds steps on behalf of the running step named $parent.
     *
     * @param Step|Steps|iterable<Step|Steps> $steps
     */
    public function addSteps(string $id, string $parent, Step|Steps|iterable $steps): void;

    /**
     * Cancels a running workflow.
     *
     * @param bool $force also cancels always and failed steps
     * @return array<string, mixed> the status
     */
    public function cancelWorkflow(string $id, bool $force = false): array;

    /**
     * Runs the failed and cancelled steps again.
     *
     * @return array<string, mixed> the status
     */
    public function retryWorkflow(string $id): array;

    /** @return array<string, mixed> the status; a name that is taken gives status 409 */
    public function createSchedule(Schedule $schedule): array;

    /**
     * Creates or replaces a schedule. A pause stays.
     *
     * @return array<string, mixed> the status
     */
    public function saveSchedule(Schedule $schedule): array;

    /** @return array<string, mixed> the status */
    public function getSchedule(string $name): array;

    /**
     * Yields the status of each matching schedule, reading a page at a time.
     *
     * @return \Generator<int, array<string, mixed>>
     */
    public function schedules(?string $process = null, ?string $type = null): \Generator;

    /** @return array<string, mixed> the status */
    public function pauseSchedule(string $name): array;

    /** @return array<string, mixed> the status */
    public function resumeSchedule(string $name): array;

    /** Publishes the schedule's job now. */
    public function runSchedule(string $name): JobRef;

    public function deleteSchedule(string $name): void;
}
