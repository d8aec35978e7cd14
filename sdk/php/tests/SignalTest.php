<?php

declare(strict_types=1);

namespace GoConsumer\Tests;

use GoConsumer\{ApiError, FakeClient, Job, Json, Signal, Split, Step, Steps, Worker};
use PHPUnit\Framework\TestCase;

final class SignalTest extends TestCase
{
    private FakeClient $client;

    protected function setUp(): void
    {
        $this->client = new FakeClient();
        $this->client->submitWorkflow([
            new Step('a', signal: new Signal()),
            new Step('b', signal: new Signal(timeoutMs: 5)),
            Steps::chain(new Step('job', 't'), new Step('later', signal: new Signal(), when: 'any')),
        ], id: 'w');
    }

    public function testASignalStepHasNoMembersOfAJob(): void
    {
        self::assertSame(
            '{"a":{"signal":{}},"b":{"signal":{"timeout_ms":5}},"job":{"type":"t"},'
                . '"later":{"signal":{},"needs":["job"],"when":"any"}}',
            Json::encode($this->client->workflows['w']),
        );
        $this->expectExceptionMessage('step a needs either a type or a signal');
        new Step('a');
    }

    public function testARepeatChangesNothingAndAnotherSignalLearnsWhatCameFirst(): void
    {
        $client = $this->client;
        self::assertSame(['state' => 'succeeded', 'repeated' => false], $client->signalWorkflow('w', 'a', 0, 'ann'));
        self::assertTrue($client->signalWorkflow('w', 'a', 0, 'bob')['repeated']);
        self::assertSame(['a' => ['result' => 0, 'sender' => 'ann']], $client->signals['w']);
        self::assertSame('waiting', $client->signalWorkflow('w', 'later')['state']);
        $late = $this->refusal('a');
        self::assertSame([409, 'signal', null], [$late->status, $late->endedBy, $late->duplicateOf]);
        self::assertSame([400, 404], [$this->refusal('job')->status, $this->refusal('nobody')->status]);
        $client->cancelWorkflow('w');
        self::assertSame('cancellation', $this->refusal('b')->endedBy);
    }

    public function testARejectedStepWaitsAfreshAfterARetry(): void
    {
        self::assertSame('failed', $this->client->rejectStep('w', 'a', '0')['state']);
        self::assertSame('0', $this->client->workflowSteps('w', 'a')->current()['error']);
        self::assertSame('rejection', $this->refusal('a')->endedBy);
        $this->client->retryWorkflow('w');
        self::assertSame(['a', 'b'], array_column([...$this->client->workflowSteps('w', state: 'awaiting')], 'name'));
    }

    public function testAnEmptyRejectionIsRefused(): void
    {
        $this->expectExceptionMessage('a rejection needs a reason');
        $this->client->rejectStep('w', 'a', '');
    }

    public function testOnlyAStepSkipsSteps(): void
    {
        $worker = new Worker();
        $worker->handle('t', fn (Job $job) => $job->skipSteps('b', 7, 'b'));
        $job = new Job([], type: 't', meta: ['workflowStep' => 'a']);
        self::assertSame('SUCCESS', $worker->runJob($job)->status);
        self::assertSame(['b', '7'], $job->skippedSteps);
        self::assertSame('FAIL', $worker->runJob(new Job([], type: 't'))->status);
    }

    public function testASplitCallSkipsNothing(): void
    {
        $worker = new Worker();
        $worker->handleBulk('t', function (array $jobs): void {
            $jobs[0]->skipSteps('of-' . count($jobs));
            if (count($jobs) > 1) {
                throw new Split(new \RuntimeException('one is bad'));
            }
        });
        $job = new Job([], type: 't', meta: ['workflowStep' => 'a']);
        $worker->runJobs([$job, clone $job]);
        self::assertSame(['of-1'], $job->skippedSteps);
    }

    private function refusal(string $step): ApiError
    {
        try {
            $this->client->signalWorkflow('w', $step);
        } catch (ApiError $error) {
            return $error;
        }
        self::fail("step $step has taken the signal");
    }
}
