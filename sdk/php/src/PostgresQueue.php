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
    private const UNDEFINED_TABLE = '42P01';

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
        foreach (Chunks::of($envelopes) as $chunk) {
            $this->insert($chunk);
        }
        return array_map(fn (Envelope $envelope): JobRef => new JobRef($envelope->id, $this->process), $envelopes);
    }

    /** @internal Fills in the schema of a statement of PostgresLayout. */
    public function qualify(string $statement): string
    {
        return str_replace('{schema}.', $this->qualifier, $statement);
    }

    /** @param array<Envelope> $chunk */
    private function insert(array $chunk): void
    {
        $values = [];
        foreach ($chunk as $envelope) {
            $values[] = base64_encode($this->queue);
            $values[] = base64_encode($envelope->json);
            $values[] = self::PRIORITIES[$envelope->priority];
            $values[] = $envelope->delayMs;
        }
        $rows = implode(', ', array_fill(0, count($chunk), self::ROW));
        try {
            $this->connection->execute(
                "INSERT INTO {$this->qualifier}consumer_jobs (queue, body, priority, due_at) VALUES $rows",
                $values,
            );
        } catch (\PDOException | \Doctrine\DBAL\Exception\DriverException $error) {
            $state = $error instanceof \PDOException ? $error->getCode() : $error->getSQLState();
            throw $state === self::UNDEFINED_TABLE ? $this->missingTable($error) : $error;
        }
    }

    private function missingTable(\Throwable $cause): \RuntimeException
    {
        $place = ($this->schema ?? '') === '' ? 'the search_path' : "the schema $this->schema";
        return new \RuntimeException(
            "$place has no table consumer_jobs: run `consumer db migrate`, or name the transport's schema",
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
