<?php

declare(strict_types=1);

namespace GoConsumer\Tests;

use GoConsumer\{CheckpointError, Defer, Fail, Job, Result, Split, Worker};
use PHPUnit\Framework\TestCase;

final class WorkerTest extends TestCase
{
    private Worker $worker;

    protected function setUp(): void
    {
        $this->worker = new Worker();
    }

    public function testRunJobReturnsTheResultAsAClientReadsIt(): void
    {
        $this->worker->handle('order.*', static function (Job $job): object {
            $job->log('closing');
            return (object) ['id' => $job->payload['id'], 'at' => new \DateTime('2026-01-02T03:04:05Z')];
        });
        $job = new Job(['id' => 7], type: 'order.close');
        $result = $this->worker->runJob($job);
        self::assertEquals(new Result('SUCCESS', ['id' => 7, 'at' => '2026-01-02T03:04:05.000+00:00']), $result);
        self::assertSame([['log' => 'closing']], $job->reports);
    }

    public function testUnknownTypeIsUnregistered(): void
    {
        self::assertSame('UNREGISTERED', $this->worker->runJob(new Job([], type: 'new'))->status);
    }

    public function testMiddlewareRunsInOrderAroundTheWholeWorkOfAGenerator(): void
    {
        $calls = [];
        foreach (['outer', 'inner'] as $name) {
            $this->worker->use(static function (Job $job, callable $next) use ($name, &$calls): mixed {
                $calls[] = "$name before";
                $result = $next($job);
                $calls[] = "$name after";
                return [...$result, $name];
            });
        }
        $result = $this->runHandler(static function () use (&$calls): \Generator {
            $calls[] = 'handler';
            yield 'item';
        });
        self::assertSame(['outer before', 'inner before', 'handler', 'inner after', 'outer after'], $calls);
        self::assertSame(['item', 'inner', 'outer'], $result->value);
    }

    public function testMiddlewareChoosesAnOutcome(): void
    {
        $this->worker->use(static fn (): never => throw new Defer('busy', 50));
        self::assertEquals(new Result('DEFER', null, 'busy', 50), $this->runHandler(static fn (): int => 1));
    }

    public function testMiddlewareCannotReplaceTheJob(): void
    {
        $this->worker->use(static fn (Job $job, callable $next): mixed => $next(new Job([])));
        self::assertStringContainsString('cannot replace the job', $this->runHandler(static fn (): int => 1)->error);
    }

    public function testErrorHookSeesExceptionsButNoOutcomes(): void
    {
        $seen = [];
        $this->worker->onError(static function (\Throwable $error, Job $job) use (&$seen): void {
            $seen[] = "$job->type: {$error->getMessage()}";
            $job->retire('broken');
        });
        $this->worker->handle('outcome', static fn (): never => throw new Fail('chosen'));
        $this->worker->handle('bug', static fn (): never => throw new \TypeError('unexpected'));
        self::assertNull($this->worker->runJob(new Job([], type: 'outcome'))->retire);
        self::assertSame('broken', $this->worker->runJob(new Job([], type: 'bug'))->retire);
        self::assertSame(['bug: unexpected'], $seen);
    }

    public function testFailingHookKeepsTheJobsError(): void
    {
        $log = tempnam(sys_get_temp_dir(), 'log');
        $before = ini_set('error_log', $log);
        $this->worker->onError(static fn (): never => throw new \Exception('in the hook'));
        $result = $this->runHandler(static fn (): never => throw new \Exception('in the handler'));
        ini_set('error_log', $before);
        self::assertStringStartsWith('Exception: in the handler', $result->error);
        self::assertStringContainsString('in the hook', file_get_contents($log));
        unlink($log);
    }

    /**
     * @dataProvider generators
     * @param array<mixed> $want
     */
    public function testGeneratorKeepsEveryItem(callable $generate, array $want): void
    {
        $this->worker->handle('nested', static fn (): array => [$generate()]);
        self::assertSame($want, $this->runHandler($generate)->value);
        self::assertSame([$want], $this->worker->runJob(new Job([], type: 'nested'))->value);
    }

    /** @return iterable<string, array{callable, array<mixed>}> */
    public static function generators(): iterable
    {
        yield 'yield from' => [static function (): \Generator {
            yield from [1, 2, 3];
            yield from [4, 5];
        }, [1, 2, 3, 4, 5]];
        yield 'yield around yield from' => [static function (): \Generator {
            yield 1;
            yield from [2, 3];
            yield 4;
        }, [1, 2, 3, 4]];
        yield 'names' => [static fn (): \Generator => yield from ['a' => 1, 'b' => 2], ['a' => 1, 'b' => 2]];
        yield 'ids' => [static fn (): \Generator => yield from [7 => 'a', 3 => 'b'], [7 => 'a', 3 => 'b']];
        yield 'empty' => [static fn (): \Generator => yield from [], []];
    }

    /**
     * @testWith ["a"]
     *           [7]
     */
    public function testRepeatedKeyDropsTheResultAfterAllWork(string|int $key): void
    {
        $finished = false;
        $result = $this->runHandler(static function () use ($key, &$finished): \Generator {
            yield $key => 1;
            yield $key => 2;
            $finished = true;
        });
        self::assertTrue($finished);
        self::assertSame(['SUCCESS', null], [$result->status, $result->value]);
        self::assertStringStartsWith('result dropped: an iterator has a repeated key', $result->error);
    }

    public function testChangedBytesOfAResultAreReported(): void
    {
        $result = $this->runHandler(static fn (): string => "a\xff");
        self::assertSame("a\u{fffd}", $result->value);
        self::assertStringStartsWith('result changed', $result->error);
    }

    public function testBulkHandlerGivesEachJobItsResult(): void
    {
        $this->worker->handleBulk('row', static fn (): array => ['stored', new Fail('bad row'), new \Error('bug')]);
        $results = $this->worker->runJobs(self::rows(1, 2, 3));
        self::assertSame(['SUCCESS', 'FAIL', 'RETRY'], array_column($results, 'status'));
        self::assertSame('stored', $results[0]->value);
    }

    public function testMiddlewareSurroundsEachCallOfABulkHandlerWithItsFirstJob(): void
    {
        $seen = [];
        $this->worker->use(static function (Job $job, callable $next) use (&$seen): mixed {
            $seen[] = $job->payload[0];
            return $next();
        });
        $this->worker->handleBulk('row', static fn (array $jobs) => count($jobs) > 2 ? throw new Split(new Fail()) : 0);
        $this->worker->runJobs(self::rows(1, 2, 3, 4));
        self::assertSame([1, 1, 3], $seen);
    }

    public function testBulkResultsOfTheWrongLengthRetryAllJobs(): void
    {
        $this->worker->handleBulk('row', static fn (): array => [null]);
        $results = $this->worker->runJobs(self::rows(1, 2));
        self::assertSame(['RETRY', 'RETRY'], array_column($results, 'status'));
        self::assertStringContainsString('one result for each of 2 jobs', $results[1]->error);
    }

    public function testSplitIsolatesTheBadJobAndRepeatsNoOtherHandler(): void
    {
        $singles = 0;
        $this->worker->handle('single', static function () use (&$singles): void {
            $singles++;
        });
        $this->worker->handleBulk('row', static function (array $jobs): void {
            if (in_array([4], array_column($jobs, 'payload'), true)) {
                throw new Split(new Fail('bad row'));
            }
        });
        $results = $this->worker->runJobs([...self::rows(3, 4), new Job([], type: 'single'), ...self::rows(5)]);
        self::assertSame(['SUCCESS', 'FAIL', 'SUCCESS', 'SUCCESS'], array_column($results, 'status'));
        self::assertSame(1, $singles);
    }

    public function testARefusedCheckpointKeepsThePreviousOne(): void
    {
        $job = new Job([], checkpoint: ['id' => 2 ** 53 + 1]);
        $job->saveCheckpoint([$job->loadCheckpoint()['id'] + 2]);
        foreach ([str_repeat('x', 65535), NAN] as $value) {
            try {
                $job->saveCheckpoint($value);
                self::fail('the value was saved');
            } catch (CheckpointError) {
                self::assertSame([2 ** 53 + 3], $job->loadCheckpoint());
            }
        }
        $job->saveCheckpoint(null);
        self::assertNull($job->loadCheckpoint());
    }

    /** @return list<Job> */
    private static function rows(int ...$numbers): array
    {
        return array_map(static fn (int $n): Job => new Job([$n], type: 'row'), $numbers);
    }

    private function runHandler(callable $handler): Result
    {
        $this->worker->handle('job', $handler);
        return $this->worker->runJob(new Job([], type: 'job'));
    }
}
