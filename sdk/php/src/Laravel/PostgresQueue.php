<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;
use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Database\Concerns\ParsesSearchPath;

/** The driver consumer-postgres: inserts into the queues of the PostgreSQL transport. */
final class PostgresQueue extends SqlQueue implements ClearableQueue, HostedQueue
{
    use InspectsJobs;

    /** The owner 0 marks a waiting job that a host holds back. */
    private const CONDITIONS = [
        'pending' => 'coalesce(owner, 0) = 0 AND due_at <= clock_timestamp()',
        'delayed' => 'coalesce(owner, 0) = 0 AND due_at > clock_timestamp()',
        'reserved' => 'owner <> 0',
    ];

    /** The host deletes the jobs, because it also ends their records. */
    public function clear($queue = null): int
    {
        $count = $this->pendingSize($queue) + $this->delayedSize($queue);
        $this->container->make(HostProgram::class)->emptyQueue($this->getConnectionName(), $this->queueName($queue));
        return $count;
    }

    public function size($queue = null): int
    {
        return $this->count($queue, 'true');
    }

    public function pendingSize($queue = null): int
    {
        return $this->count($queue, self::CONDITIONS['pending']);
    }

    public function delayedSize($queue = null): int
    {
        return $this->count($queue, self::CONDITIONS['delayed']);
    }

    public function reservedSize($queue = null): int
    {
        return $this->count($queue, self::CONDITIONS['reserved']);
    }

    public function creationTimeOfOldestPendingJob($queue = null): ?int
    {
        return self::creationTime($this->bodies($this->queueName($queue), 'pending', limit: '1')[0] ?? '');
    }

    public function hostConfig(): array
    {
        $config = $this->connection()->getConfig();
        if (!trait_exists(ParsesSearchPath::class)) {
            // Laravel 8 reads only the key schema.
            unset($config['search_path']);
        }
        $url = PostgresAddress::url($config, $this->settings['schema'] ?? null);
        return ['transports' => [HostConfig::TRANSPORT => ['url' => $url]]];
    }

    /** A running host has a lease for each of its queues, so nothing has to be stored. */
    public function knownQueues(array $served): array
    {
        $leased = $this->column("SELECT DISTINCT queue FROM {$this->table('consumer_leases')} WHERE id > 0");
        return [...$leased, ...$this->queuesIn('consumer_jobs'), ...$this->queuesIn('consumer_dead_jobs')];
    }

    protected function publish(NewJob $job): void
    {
        $this->target($job->process)->publish($job);
    }

    protected function envelopes(string $queue, string $state): array
    {
        return $this->bodies($queue, $state, limit: 'ALL');
    }

    protected function queuesWithJobs(): array
    {
        return $this->queuesIn('consumer_jobs');
    }

    private function count(mixed $queue, string $condition): int
    {
        $sql = "SELECT count(*) FROM {$this->table('consumer_jobs')} WHERE queue = ? AND $condition";
        return (int) $this->column($sql, [$this->queueName($queue)])[0];
    }

    /** @return list<string> */
    private function bodies(string $queue, string $state, string $limit): array
    {
        $sql = "SELECT encode(body, 'base64') FROM {$this->jobsWithTrueDueTimes()} WHERE queue = ? AND "
            . self::CONDITIONS[$state] . " ORDER BY due_at, id LIMIT $limit";
        return array_map(base64_decode(...), $this->column($sql, [$queue]));
    }

    /**
     * A keyed queue shifts the due times in the table, which changes their order but no count. The table stands in
     * for a view that is not migrated or granted yet. A failed query would end the application's transaction.
     */
    private function jobsWithTrueDueTimes(): string
    {
        $view = $this->table('consumer_queued_jobs');
        $readable = $this->column("SELECT 1 WHERE has_table_privilege(to_regclass(?), 'SELECT')", [$view]);
        return $readable ? $view : $this->table('consumer_jobs');
    }

    /**
     * Reads one index entry per queue, where DISTINCT would read one per job.
     *
     * @return list<string>
     */
    private function queuesIn(string $name): array
    {
        $table = $this->table($name);
        return $this->column(<<<SQL
            WITH RECURSIVE found (queue) AS (
                SELECT min(queue) FROM $table
                UNION ALL
                SELECT (SELECT min(queue) FROM $table WHERE queue > found.queue) FROM found WHERE queue IS NOT NULL
            )
            SELECT queue FROM found WHERE queue IS NOT NULL
            SQL);
    }

    /**
     * @param list<string> $values
     * @return list<mixed>
     */
    private function column(string $sql, array $values = []): array
    {
        $rows = $this->connection()->selectFromWriteConnection($sql, $values);
        return array_map(static fn (array|object $row): mixed => current((array) $row), $rows);
    }

    private function table(string $name): string
    {
        return $this->target($this->queueName(null))->table($name);
    }

    private function target(string $queue): \GoConsumer\PostgresQueue
    {
        return new \GoConsumer\PostgresQueue($this->connection(), $queue, schema: $this->settings['schema'] ?? null);
    }
}
