<?php

declare(strict_types=1);

namespace GoConsumer;

/** One attempt at a job. `new Job($payload)` makes one for a unit test. */
final class Job
{
    /** @var array<mixed> the JSON form of the steps that addSteps was given, by name */
    public array $addedSteps = [];
    /** @var list<string> the names that skipSteps was given */
    public array $skippedSteps = [];
    /** @var list<array{log?: string, progress?: array<string, mixed>}> in a unit test, the job's reports */
    public array $reports = [];
    /** @internal Why the worker must be replaced after this job. */
    public ?string $retireReason = null;
    private ?Checkpoint $saved = null;

    /**
     * @param array<mixed> $payload a hook of Worker::beforeEach can replace it
     * @param array<string, mixed> $meta
     * @param int $maxAttempts the limit in the job's envelope, or 0 if it has none
     * @param array<string, string|int> $address names the job in messages to the host
     * @param ?array<string, mixed> $origin the message of another program that the job was decoded from
     * @param mixed $checkpoint what an earlier run has saved
     */
    public function __construct(
        public array $payload,
        public readonly string $id = '',
        public readonly string $type = '',
        public readonly array $meta = [],
        public readonly int $attempt = 1,
        private readonly ?Channel $channel = null,
        public readonly int $maxAttempts = 0,
        private readonly array $address = [],
        public readonly ?array $origin = null,
        private readonly mixed $checkpoint = null,
    ) {
    }

    /** Returns what the job has last saved, in this run or an earlier one, or null. */
    public function loadCheckpoint(): mixed
    {
        return $this->saved()->load();
    }

    /**
     * Records how far the job has come, and restarts its time limit. null clears the checkpoint.
     *
     * @param bool $wait returns only once the state store has the value
     * @throws Yielded if the job must continue in another run; let it pass
     * @throws CheckpointError if the value is refused, or if one of Laravel's transactions is open
     */
    public function saveCheckpoint(mixed $value, bool $wait = false): void
    {
        $this->saved()->save($value, $wait, $this->addedSteps, $this->skippedSteps);
        if ($this->channel !== null) {
            $this->addedSteps = [];
        }
    }

    /** Reports progress, which restarts the job's time limit. */
    public function progress(int $done, int $total, mixed $data = null): void
    {
        $progress = ['done' => $done, 'total' => $total] + ($data === null ? [] : ['data' => $data]);
        $this->send(['progress' => Json::convert($progress)]);
    }

    /** Adds a line to the job's tracked log. */
    public function log(string $text): void
    {
        $this->send(['log' => $text]);
    }

    /** Makes the host replace the worker after this job. */
    public function retire(string $reason): void
    {
        $this->retireReason ??= $reason === '' ? 'no reason given' : $reason;
    }

    /** @internal Replies from inside the handler, for a process that is about to end. */
    public function abandon(Outcome $outcome, string $reason): void
    {
        $this->send(Errors::outcomeReply($outcome) + ['retire' => $reason]);
    }

    /** Returns the id of the job's workflow, or '' if the job is not a step. */
    public function workflowId(): string
    {
        return (string) ($this->meta['workflowId'] ?? '');
    }

    /** Returns the job's name in its workflow, or '' if the job is not a step. */
    public function stepName(): string
    {
        return (string) ($this->meta['workflowStep'] ?? '');
    }

    /**
     * Returns the needed steps by name. A signal step can have a sender, and the reason signal_rejected or
     * signal_timeout.
     *
     * @param ?ClientInterface $client reads those that did not fit into the job; without one that is a Fail
     * @return array<array{state: string, result?: mixed, error?: string, reason?: string, sender?: string}>
     */
    public function neededSteps(?ClientInterface $client = null): array
    {
        $steps = $this->meta['workflowNeeds'] ?? [];
        if (($cursor = $this->meta['workflowNeedsNext'] ?? '') !== '') {
            $client ?? throw new Fail('the job holds only some of its needed steps: pass a client');
            foreach ($client->workflowSteps($this->workflowId(), neededBy: $this->stepName(), cursor: $cursor) as $s) {
                $steps[$s['name']] = $s;
            }
        }
        return $steps;
    }

    /**
     * Returns the result of a step, or throws Fail if it has not succeeded.
     *
     * @param ?ClientInterface $client reads a step that the job does not hold
     */
    public function stepResult(string $name, ?ClientInterface $client = null): mixed
    {
        $step = $this->meta['workflowNeeds'][$name]
            ?? $client?->workflowSteps($this->workflowId(), $name)->current()
            ?? throw new Fail("the job does not hold step $name: need it, or pass a client");
        if ($step['state'] !== 'succeeded') {
            throw new Fail("step $name has not succeeded: its state is {$step['state']}");
        }
        return $step['result'] ?? null;
    }

    /**
     * Adds steps to the job's workflow at the next checkpoint, or once the handler has returned.
     *
     * @param Step|Steps|iterable<Step|Steps> $steps
     */
    public function addSteps(Step|Steps|iterable $steps): void
    {
        if ($this->stepName() === '') {
            throw new Fail('only a step of a workflow can add steps');
        }
        $added = Json::convert(Steps::batch($steps)->byName($this->addedSteps), false);
        Json::encode($added); // throws here, and not after the handler, for a value that JSON lacks
        foreach ($added as $name => $step) { // += would copy a typed property on each call
            $this->addedSteps[$name] = $step;
        }
    }

    /** Skips steps that need this one, or that it adds, once the handler has returned. */
    public function skipSteps(string|int ...$names): void
    {
        if ($this->stepName() === '') {
            throw new Fail('only a step of a workflow can skip steps');
        }
        $texts = array_map(strval(...), array_values($names)); // array keys turn "7" into 7
        $this->skippedSteps = array_values(array_unique([...$this->skippedSteps, ...$texts]));
    }

    private function saved(): Checkpoint
    {
        return $this->saved ??= new Checkpoint($this->checkpoint, $this->channel, $this->address);
    }

    /** @param non-empty-array<string, mixed> $message */
    private function send(array $message): void
    {
        if ($this->channel === null) {
            $this->reports[] = $message;
            return;
        }
        $this->channel->send($this->address + $message);
    }
}
