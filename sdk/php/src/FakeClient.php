<?php

declare(strict_types=1);

namespace GoConsumer;

/** A client for unit tests. It keeps what it is given in memory, and refuses invalid jobs as a host does. */
final class FakeClient implements ClientInterface, SignalSender
{
    use SendsSignals;

    /** @var list<NewJob> with their ids, and with payloads as a handler would get them */
    public array $published = [];
    /** @var array<string, array<Step>> the steps by name, by workflow id; they never run */
    public array $workflows = [];
    /** @var array<string, array<array{result?: mixed, reject?: string, sender?: string}>> by workflow id and step */
    public array $signals = [];
    /** @var array<string, Schedule> by name; they never tick */
    public array $schedules = [];

    /** @var array<string, array<string, mixed>> tracking records by job id */
    private array $records = [];
    /** @var array<string, array{id: string, name: ?string, state: string}> */
    private array $workflowStatuses = [];
    /** @var array<string, bool> by schedule name */
    private array $paused = [];

    /** @param ?Worker $worker makes wait() run one attempt of the job */
    public function __construct(private readonly ?Worker $worker = null)
    {
    }

    public function publish(NewJob $job): JobRef
    {
        return $this->publishBatch([$job])[0];
    }

    public function publishBatch(iterable $jobs): array
    {
        $valid = $refs = [];
        foreach ($jobs as $job) {
            try {
                $envelope = Json::decode((new Envelope($job))->json);
            } catch (\InvalidArgumentException $error) {
                throw new ApiError(400, ['detail' => $error->getMessage()]);
            }
            $stored = ['id' => $envelope['jobId'], 'payload' => $envelope['payload']];
            $valid[] = [new NewJob(...$stored + get_object_vars($job)), $envelope['meta']];
        }
        foreach ($valid as [$job, $meta]) {
            $this->published[] = $job;
            $this->records[$job->id] = [
                'id' => $job->id, 'type' => $job->type, 'process' => $job->process,
                'payload' => $job->payload, 'meta' => $meta, 'attempt' => 0,
            ] + self::due($job->delayMs ?? 0);
            $refs[] = new JobRef($job->id, $job->process);
        }
        return $refs;
    }

    public function get(JobRef $job): array
    {
        return $this->records[$job->id] ?? throw self::notFound("job $job->id");
    }

    public function cancel(JobRef $job): void
    {
        $this->change($job, ['state' => 'discarded', 'reason' => 'cancelled']);
    }

    public function reschedule(JobRef $job, ?\DateTimeInterface $at = null, ?int $delayMs = null): void
    {
        if (($at === null) === ($delayMs === null)) {
            throw new ApiError(400, ['detail' => 'give either at or delay_ms']);
        }
        $this->change($job, self::due($delayMs ?? (int) $at->format('Uv') - self::nowMs()));
    }

    public function wait(JobRef $job, int $timeoutMs = 60_000): mixed
    {
        if ($this->worker !== null && !self::isFinished($this->get($job))) {
            $this->change($job, self::attempt($this->worker, $this->get($job)));
        }
        $record = $this->get($job);
        return match ($record['state']) {
            'complete' => $record['result'],
            'dead', 'discarded' => throw new JobFailed($record),
            default => throw new WaitTimeout("job $job->id is still {$record['state']}"),
        };
    }

    public function submitWorkflow(
        Step|Steps|iterable $steps,
        ?string $id = null,
        ?string $name = null,
        ?int $timeoutMs = null,
        ?int $retentionMs = null,
    ): string {
        $id ??= 'workflow_' . bin2hex(random_bytes(6));
        $this->workflows[$id] ??= Steps::batch($steps)->byName();
        $this->workflowStatuses[$id] ??= ['id' => $id, 'name' => $name, 'state' => 'running'];
        return $id;
    }

    public function getWorkflow(string $id): array
    {
        return $this->workflowStatuses[$id] ?? throw self::notFound("workflow $id");
    }

    public function waitWorkflow(string $id, int $timeoutMs = 60_000): array
    {
        $status = $this->getWorkflow($id);
        throw $status['state'] === 'cancelled'
            ? new WorkflowFailed($status)
            : new WaitTimeout("workflow $id is still running");
    }

    public function workflowSteps(
        string $id,
        ?string $name = null,
        ?string $neededBy = null,
        ?string $state = null,
        ?string $process = null,
        ?string $type = null,
        bool $results = true,
        ?string $cursor = null,
    ): \Generator {
        $this->getWorkflow($id);
        $filter = ['name' => $name, 'state' => $state, 'process' => $process, 'type' => $type];
        foreach ($this->workflows[$id] as $step) {
            $status = ['name' => $step->name] + $this->stepStatus($id, $step);
            $status += ['process' => $step->process, 'type' => $step->type];
            $needed = $neededBy === null || in_array($step->name, $this->workflows[$id][$neededBy]->needs ?? []);
            if ($needed && self::matches($status, $filter)) {
                yield $status;
            }
        }
    }

    public function addSteps(string $id, string $parent, Step|Steps|iterable $steps): void
    {
        if (!isset($this->workflows[$id][$parent])) {
            throw self::notFound("step $parent of workflow $id");
        }
        $this->workflows[$id] += Steps::batch($steps)->byName($this->workflows[$id]);
    }

    public function cancelWorkflow(string $id, bool $force = false): array
    {
        $this->workflowStatuses[$id] = ['state' => 'cancelled'] + $this->getWorkflow($id);
        return $this->workflowStatuses[$id];
    }

    public function retryWorkflow(string $id): array
    {
        $this->workflowStatuses[$id] = ['state' => 'running'] + $this->getWorkflow($id);
        foreach ($this->workflows[$id] as $step) {
            if ($this->stepStatus($id, $step)['state'] === 'failed') {
                unset($this->signals[$id][$step->name]);
            }
        }
        return $this->workflowStatuses[$id];
    }

    public function createSchedule(Schedule $schedule): array
    {
        if (isset($this->schedules[$schedule->name])) {
            throw new ApiError(409, ['detail' => "schedule $schedule->name exists"]);
        }
        return $this->saveSchedule($schedule);
    }

    public function saveSchedule(Schedule $schedule): array
    {
        if (($schedule->cron === null) === ($schedule->every === null)) {
            throw new ApiError(400, ['detail' => 'a schedule needs either cron or every']);
        }
        $payload = Json::decode(Json::encode($schedule->payload));
        $this->schedules[$schedule->name] = new Schedule(...['payload' => $payload] + get_object_vars($schedule));
        return $this->getSchedule($schedule->name);
    }

    public function getSchedule(string $name): array
    {
        $schedule = $this->schedules[$name] ?? throw self::notFound("schedule $name");
        return ['name' => $name, 'paused' => $this->paused[$name] ?? false] + Json::decode(Json::encode($schedule));
    }

    public function schedules(?string $process = null, ?string $type = null): \Generator
    {
        foreach ($this->schedules as $schedule) {
            $status = $this->getSchedule($schedule->name);
            if (self::matches($status, ['process' => $process, 'type' => $type])) {
                yield $status;
            }
        }
    }

    public function pauseSchedule(string $name): array
    {
        return $this->setPaused($name, true);
    }

    public function resumeSchedule(string $name): array
    {
        return $this->setPaused($name, false);
    }

    public function runSchedule(string $name): JobRef
    {
        $schedule = $this->schedules[$name] ?? throw self::notFound("schedule $name");
        $meta = ['schedule' => $name] + $schedule->meta;
        return $this->publish(new NewJob($schedule->type, $schedule->payload, $schedule->process, meta: $meta));
    }

    public function deleteSchedule(string $name): void
    {
        $this->getSchedule($name);
        unset($this->schedules[$name], $this->paused[$name]);
    }

    private function sendSignal(string $id, array $body): array
    {
        $signal = Json::decode(Json::encode($body));
        unset($signal['step']);
        $step = $this->workflows[$id][$body['step']] ?? throw self::notFound("step {$body['step']} of workflow $id");
        if ($step->signal === null) {
            throw new ApiError(400, ['detail' => "step $step->name runs a job, and waits for no signal"]);
        }
        $earlier = $this->signals[$id][$step->name] ?? null;
        $content = static fn (array $sent): array => [$sent['result'] ?? null, $sent['reject'] ?? null];
        if ($earlier !== null && $content($earlier) !== $content($signal)) {
            throw self::lateSignal($step, isset($earlier['reject']) ? 'rejection' : 'signal');
        }
        if ($this->stepStatus($id, $step)['state'] === 'cancelled') {
            throw self::lateSignal($step, 'cancellation');
        }
        $this->signals[$id][$step->name] ??= $signal;
        return ['state' => $this->stepStatus($id, $step)['state'], 'repeated' => $earlier !== null];
    }

    /** @return array<string, mixed> the state, and what a signal has added to it */
    private function stepStatus(string $id, Step $step): array
    {
        $signal = $this->signals[$id][$step->name] ?? null;
        if ($signal !== null && !$step->needs) {
            $rejection = $signal['reject'] ?? null;
            unset($signal['reject']);
            return $rejection === null
                ? ['state' => 'succeeded'] + $signal
                : ['state' => 'failed', 'error' => $rejection, 'reason' => 'signal_rejected'] + $signal;
        }
        return ['state' => match (true) {
            $this->getWorkflow($id)['state'] === 'cancelled' => 'cancelled',
            $step->needs !== [] => 'waiting',
            $step->signal !== null => 'awaiting',
            default => 'queued',
        }];
    }

    private static function lateSignal(Step $step, string $endedBy): ApiError
    {
        $errors = [['location' => 'body.step', 'value' => $endedBy]];
        return new ApiError(409, ['detail' => "a $endedBy has ended the wait of $step->name", 'errors' => $errors]);
    }

    /** @return array<string, mixed> */
    private function setPaused(string $name, bool $paused): array
    {
        $status = ['paused' => $paused] + $this->getSchedule($name);
        $this->paused[$name] = $paused;
        return $status;
    }

    /** @param array<string, mixed> $members */
    private function change(JobRef $job, array $members): void
    {
        $record = $this->get($job);
        if (self::isFinished($record)) {
            throw new ApiError(409, ['detail' => "job $job->id is {$record['state']}"]);
        }
        $this->records[$job->id] = $members + $record;
    }

    /**
     * @param array<string, mixed> $record
     * @return array<string, mixed> the members that change
     */
    private static function attempt(Worker $worker, array $record): array
    {
        $attempt = $record['state'] === 'delayed' ? max($record['attempt'], 1) : $record['attempt'] + 1;
        $job = new Job($record['payload'], $record['id'], $record['type'], $record['meta'], $attempt);
        $result = $worker->runJob($job);
        $state = match ($result->status) {
            'SUCCESS' => 'complete',
            Retry::STATUS => 'failed',
            Defer::STATUS => 'delayed',
            Discard::STATUS => 'discarded',
            Fail::STATUS, Unregistered::STATUS => 'dead',
        };
        return ['state' => $state, 'attempt' => $attempt, 'result' => $result->value, 'error' => $result->error];
    }

    /** @param array<string, mixed> $record */
    private static function isFinished(array $record): bool
    {
        return in_array($record['state'], ['complete', 'dead', 'discarded'], true);
    }

    /** @return array{state: string, run_at: string} */
    private static function due(int $delayMs): array
    {
        $seconds = sprintf('%.3F', (self::nowMs() + max($delayMs, 0)) / 1000);
        $runAt = (new \DateTimeImmutable("@$seconds"))->format(DATE_RFC3339_EXTENDED);
        return ['state' => $delayMs > 0 ? 'delayed' : 'inactive', 'run_at' => $runAt];
    }

    private static function nowMs(): int
    {
        return (int) (microtime(true) * 1000);
    }

    /**
     * @param array<string, mixed> $status
     * @param array<string, ?string> $filter
     */
    private static function matches(array $status, array $filter): bool
    {
        foreach ($filter as $key => $wanted) {
            if ($wanted !== null && ($status[$key] ?? null) !== $wanted) {
                return false;
            }
        }
        return true;
    }

    private static function notFound(string $subject): ApiError
    {
        return new ApiError(404, ['detail' => "there is no $subject"]);
    }
}
