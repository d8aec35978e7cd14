<?php

declare(strict_types=1);

namespace GoConsumer;

/**
 * Inserts jobs into a queue of the PostgreSQL transport, on the application's own connection and so inside its
 * transaction. It needs no running host. After an exception of the database, roll the transaction back.
 */
final class PostgresQueue implements Publisher
{
    private const ROW = '(' . SqlConnection::POSTGRES_TEXT
        . ", decode(?, 'base64'), ?, clock_timestamp() + ? * interval '1 millisecond')";
    /** The column priority, by level. */
    private const PRIORITIES = ['critical' => 3, 'high' => 2, 'medium' => 1, 'normal' => 0, 'low' => -1];
    /** Returns the hexadecimal id of the first job for each duplicate, between commas. */
    private const INSERT_UNIQUE = 'SELECT string_agg({schema}.consumer_insert_job('
        . 'pg_typeof(NULL::{schema}.consumer_jobs)::text::regclass, queue, ' . SqlConnection::POSTGRES_TEXT
        . ", body, priority::integer, due_at), ',') FROM (VALUES {rows}) job (queue, body, priority, due_at)";
    /** A table, its type, a function or their schema is missing. */
    private const NOT_MIGRATED = ['42P01', '42704', '42883', '3F000'];

    private readonly SqlConnection $connection;
    private readonly string $qualifier;

    /**
     * @param object $connection to PostgreSQL: a PDO, or a connection of Doctrine DBAL or Laravel
     * @param ?string $process the process's name; the default is the queue's
     * @param ?string $schema of the transport's tables; without one, the connection's search_path applies
     */
    public function __construct(
        object $connection,
        private readonly string $queue,
        private readonly ?string $process = null,
        private readonly ?string $schema = null,
    ) {
        Envelope::checkQueue($queue);
        $this->connection = new SqlConnection($connection, 'PostgresQueue');
        $this->qualifier = ($schema ?? '') === '' ? '' : self::identifier($schema) . '.';
    }

    public function publish(NewJob $job): JobRef
    {
        return $this->publishBatch([$job])[0];
    }

    public function publishBatch(iterable $jobs): array
    {
        $product = $this->connection->product();
        if ($product !== 'PostgreSQL') {
            throw new \InvalidArgumentException("PostgresQueue needs PostgreSQL, not $product");
        }
        $process = $this->process ?? $this->queue;
        $envelopes = [];
        foreach ($jobs as $job) {
            Envelope::checkProcess($job, $process, 'PostgresQueue');
            $envelopes[] = new Envelope($job, setDueAt: true, setPublishId: true);
        }
        $refs = [];
        foreach (Chunks::of($envelopes) as $chunk) {
            $firstIds = $this->insert($chunk);
            foreach (array_values($chunk) as $i => $envelope) {
                $first = (string) hex2bin($firstIds[$i] ?? '');
                $refs[] = new JobRef($first === '' ? $envelope->id : $first, $this->process);
            }
        }
        return $refs;
    }

    /** @internal Fills in the schema of a statement of PostgresLayout. */
    public function qualify(string $statement): string
    {
        return str_replace('{schema}.', $this->qualifier, $statement);
    }

    /**
     * @param array<Envelope> $chunk
     * @return list<string> the answer of INSERT_UNIQUE, if a job is unique
     */
    private function insert(array $chunk): array
    {
        $values = [];
        $hasUnique = false;
        foreach ($chunk as $envelope) {
            $hasUnique = $hasUnique || str_contains($envelope->json, '"uniqueKey"');
            $values[] = base64_encode($this->queue);
            $values[] = base64_encode($envelope->json);
            $values[] = self::PRIORITIES[$envelope->priority];
            $values[] = $envelope->delayMs;
        }
        $rows = implode(', ', array_fill(0, count($chunk), self::ROW));
        try {
            if ($hasUnique) {
                $statement = $this->qualify(str_replace('{rows}', $rows, self::INSERT_UNIQUE));
                $process = base64_encode($this->process ?? $this->queue);
                return explode(',', $this->connection->selectText($statement, [$process, ...$values]));
            }
            $this->connection->execute(
                "INSERT INTO {$this->qualifier}consumer_jobs (queue, body, priority, due_at) VALUES $rows",
                $values,
            );
            return [];
        } catch (\PDOException | \Doctrine\DBAL\Exception\DriverException $error) {
            $state = $error instanceof \PDOException ? $error->getCode() : $error->getSQLState();
            throw in_array($state, self::NOT_MIGRATED, true) ? $this->missingTable($error) : $error;
        }
    }

    private function missingTable(\Throwable $cause): \RuntimeException
    {
        $place = ($this->schema ?? '') === '' ? 'the search_path' : "the schema $this->schema";
        return new \RuntimeException(
            "$place has no table consumer_jobs, or an outdated one: "
                . "run `consumer db migrate`, or name the transport's schema",
            previous: $cause,
        );
    }

    /** Quotes a name with Unicode escapes, so that neither client_encoding nor the driver's placeholders change it. */
    private static function identifier(string $name): string
    {
        $escape = static fn (array $match): string => strlen($match[0]) === 1
            ? sprintf('\\%04x', ord($match[0]))
            : strtr(json_encode($match[0]), ['\\u' => '\\', '"' => '']);
        $escaped = preg_replace_callback('/[^A-Za-z0-9_]/u', $escape, $name)
            ?? throw new \InvalidArgumentException('the schema name must be UTF-8');
        return "U&\"$escaped\"";
    }
}
