<?php

declare(strict_types=1);

namespace GoConsumer\Tests;

use GoConsumer\{ApiError, Client, ClientInterface, Fail, FakeClient, Job, JobFailed, JobRef, NewJob, Schedule};
use GoConsumer\{Step, Steps, WaitTimeout, Worker, WorkflowFailed};
use PHPUnit\Framework\TestCase;

final class FakeClientTest extends TestCase
{
    /**
     * @testWith ["GoConsumer\\Client"]
     *           ["GoConsumer\\ClientInterface"]
     * @param class-string<Client|ClientInterface> $class
     */
    public function testPhpUnitMocksTheClient(string $class): void
    {
        $client = $this->createMock($class);
        $client->method('publish')->willReturn(new JobRef('mocked'));
        self::assertSame('mocked', $client->publish(new NewJob('t'))->id);
    }

    public function testPublishIsRecordedWithEveryItemOfAGenerator(): void
    {
        $items = static function (): \Generator {
            yield from [1, 2, 3];
            yield from [4, 5];
        };
        $client = new FakeClient();
        $ref = $client->publish(new NewJob('sum', $items(), delayMs: 1000));
        self::assertEquals([new NewJob('sum', [1, 2, 3, 4, 5], id: $ref->id, delayMs: 1000)], $client->published);
    }

    /** @dataProvider invalidJobs */
    public function testInvalidJobStopsItsBatch(NewJob $job, string $cause): void
    {
        $client = new FakeClient();
        $error = self::thrown(fn (): array => $client->publishBatch([new NewJob('valid'), $job]));
        self::assertSame(400, $error->getCode());
        self::assertStringContainsString($cause, $error->getMessage());
        self::assertSame([], $client->published);
    }

    /** @return iterable<array{NewJob, string}> */
    public static function invalidJobs(): iterable
    {
        yield [new NewJob(''), 'type is empty'];
        yield [new NewJob('t', id: '..'), 'path segment'];
        yield [new NewJob('t', id: str_repeat('x', 256)), '255 bytes'];
        yield [new NewJob('t', delayMs: -1), 'delayMs'];
        yield [new NewJob('t', delayMs: PHP_INT_MAX), 'delayMs'];
        yield [new NewJob('t', maxAttempts: -1), 'maxAttempts'];
        yield [new NewJob('t', priority: 'soon'), 'priority'];
        yield [new NewJob('t', meta: ['priority' => ['high']]), 'priority'];
        yield [new NewJob('t', new \DateTime()), 'object or list'];
        yield [new NewJob('t', meta: ['' => 1]), 'key is empty'];
        yield [new NewJob('t', meta: ['timeoutMs' => '5s']), 'timeoutMs'];
        yield [new NewJob('t', meta: ['backoff' => ['type' => 'cubic', 'delay' => 1]]), 'backoff'];
        yield [new NewJob('t', meta: ['deadline' => 'tomorrow']), 'deadline must be'];
        yield [new NewJob('t', meta: ['deadline' => new \DateTime('+1 hour')], delayMs: 7_200_000), 'never run'];
        yield [new NewJob('t', meta: ['debounceKey' => 'a', 'uniqueKey' => 'a']), 'uniqueKey'];
        yield [new NewJob('t', meta: ['debounceKey' => 'a'], delayMs: 1), 'delayMs'];
    }

    public function testDeadlineMayBeInSecondsOrMillisecondsOrADate(): void
    {
        $client = new FakeClient();
        foreach ([time() + 60, (time() + 60) * 1000, new \DateTime('+1 minute')] as $deadline) {
            $client->publish(new NewJob('t', meta: ['deadline' => $deadline]));
        }
        self::assertCount(3, $client->published);
    }

    public function testWaitRunsTheJobOnTheGivenWorker(): void
    {
        $worker = new Worker();
        $worker->handle('double', static fn (Job $job): int => 2 * ($job->payload[0] ?? throw new Fail('no number')));
        $client = new FakeClient($worker);
        self::assertSame(14, $client->wait($client->publish(new NewJob('double', [7]))));
        $this->expectException(JobFailed::class);
        $this->expectExceptionMessage('no number');
        $client->wait($client->publish(new NewJob('double')));
    }

    public function testJobsAreRescheduledAndCancelled(): void
    {
        $client = new FakeClient();
        $job = $client->publish(new NewJob('t'));
        self::assertInstanceOf(WaitTimeout::class, self::thrown(fn (): mixed => $client->wait($job)));
        $client->reschedule($job, new \DateTime('2099-01-02T03:04:05Z'));
        self::assertStringStartsWith('2099-01-02T03:04:05', $client->get($job)['run_at']);
        $client->cancel($job);
        self::assertInstanceOf(JobFailed::class, self::thrown(fn (): mixed => $client->wait($job)));
        self::assertSame(409, self::thrown(fn (): mixed => $client->cancel($job))->getCode());
        self::assertSame(404, self::thrown(fn (): array => $client->get(new JobRef('other')))->getCode());
    }

    public function testWorkflowsAreRecorded(): void
    {
        $client = new FakeClient();
        $id = $client->submitWorkflow(Steps::chain(new Step('a', 't'), new Step('b', 't')));
        $client->addSteps($id, 'a', new Step('c', 't'));
        self::assertSame(['a', 'b', 'c'], array_keys($client->workflows[$id]));
        self::assertSame(['a'], array_column([...$client->workflowSteps($id, neededBy: 'b')], 'name'));
        self::assertSame(['b'], array_column([...$client->workflowSteps($id, state: 'waiting')], 'name'));
        $client->cancelWorkflow($id);
        self::assertInstanceOf(WorkflowFailed::class, self::thrown(fn (): array => $client->waitWorkflow($id)));
        self::assertSame('running', $client->retryWorkflow($id)['state']);
    }

    public function testSchedulesAreRecorded(): void
    {
        $client = new FakeClient();
        $schedule = new Schedule('nightly', 'report', ['full' => true], cron: '@daily');
        $client->createSchedule($schedule);
        self::assertInstanceOf(ApiError::class, self::thrown(fn (): array => $client->createSchedule($schedule)));
        $client->pauseSchedule('nightly');
        self::assertTrue($client->saveSchedule($schedule)['paused']);
        $client->runSchedule('nightly');
        self::assertSame(['full' => true], $client->published[0]->payload);
        self::assertCount(1, [...$client->schedules(type: 'report')]);
        $client->deleteSchedule('nightly');
        self::assertSame([], $client->schedules);
    }

    private static function thrown(callable $action): \Throwable
    {
        try {
            $action();
        } catch (\Throwable $error) {
            return $error;
        }
        self::fail('nothing was thrown');
    }
}
