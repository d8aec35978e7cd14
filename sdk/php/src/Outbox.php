<?php

declare(strict_types=1);

namespace GoConsumer;

/**
 * Inserts jobs into the outbox table on the application's own connection, and so inside its transaction.
 * It needs no running host. After an exception of the database, roll the transaction back.
 */
final class Outbox implements Publisher
{
    private const MAX_PROCESS_BYTES = 255;
    /** Placeholders for text in base64, which no character set of the application's session can damage. */
    private const POSTGRES_TEXT = "convert_from(decode(?, 'base64'), "
        . "CASE getdatabaseencoding() WHEN 'UTF8' THEN 'UTF8' ELSE pg_client_encoding() END)";
    private const MYSQL_TEXT = 'convert(from_base64(?) USING utf8mb4)';

    /**
     * @param object $connection to PostgreSQL, MySQL or MariaDB: a PDO, or a connection of Doctrine DBAL or Laravel
     * @param ?string $process for jobs that name none
     */
    public function __construct(private readonly object $connection, private readonly ?string $process = null)
    {
        $supported = $connection instanceof \PDO || $connection instanceof \Doctrine\DBAL\Connection
            || $connection instanceof \Illuminate\Database\Connection;
        if (!$supported) {
            throw new \InvalidArgumentException(
                'Outbox needs a PDO, or a connection of Doctrine DBAL or Laravel, not ' . get_debug_type($connection),
            );
        }
    }

    public function publish(NewJob $job): JobRef
    {
        return $this->publishBatch([$job])[0];
    }

    public function publishBatch(iterable $jobs): array
    {
        $envelopes = $refs = [];
        foreach ($jobs as $job) {
            $envelope = new Envelope($job);
            $envelopes[] = $envelope;
            $refs[] = new JobRef($envelope->id, $this->processOf($job));
        }
        foreach (Chunks::of($envelopes) as $chunk) {
            $values = [];
            foreach ($chunk as $index => $envelope) {
                $values[] = base64_encode($refs[$index]->process);
                $values[] = base64_encode($envelope->json);
                $values[] = $envelope->delayMs;
            }
            $text = $this->textPlaceholder();
            $rows = implode(', ', array_fill(0, count($chunk), "($text, $text, ?)"));
            $this->execute("INSERT INTO consumer_outbox (process, job, delay_ms) VALUES $rows", $values);
        }
        return $refs;
    }

    private function processOf(NewJob $job): string
    {
        $process = $job->process ?? $this->process ?? '';
        if ($process === '') {
            throw new \InvalidArgumentException('the outbox cannot choose a process: pass one to NewJob or to Outbox');
        }
        if (strlen($process) > self::MAX_PROCESS_BYTES || !preg_match('/^[^\0]+$/u', $process)) {
            throw new \InvalidArgumentException(
                'the process name must be UTF-8 without NUL, of at most ' . self::MAX_PROCESS_BYTES . ' bytes',
            );
        }
        return $process;
    }

    private function textPlaceholder(): string
    {
        $product = match (true) {
            $this->connection instanceof \PDO => $this->connection->getAttribute(\PDO::ATTR_DRIVER_NAME),
            $this->connection instanceof \Illuminate\Database\Connection => $this->connection->getDriverName(),
            default => self::classNames($this->connection->getDatabasePlatform()),
        };
        return match (1) {
            preg_match('/pgsql|postgres/i', $product) => self::POSTGRES_TEXT,
            preg_match('/mysql|mariadb/i', $product) => self::MYSQL_TEXT,
            default => throw new \InvalidArgumentException(
                'the outbox needs PostgreSQL, MySQL or MariaDB, not ' . strtok($product, ' '),
            ),
        };
    }

    /** Includes the parents, because an application may extend Doctrine's platform. */
    private static function classNames(object $value): string
    {
        return implode(' ', [$value::class, ...class_parents($value)]);
    }

    /** @param list<string|int> $values */
    private function execute(string $sql, array $values): void
    {
        if ($this->connection instanceof \Doctrine\DBAL\Connection) {
            $this->connection->executeStatement($sql, $values);
            return;
        }
        if ($this->connection instanceof \Illuminate\Database\Connection) {
            $this->connection->insert($sql, $values);
            return;
        }
        $mode = $this->connection->getAttribute(\PDO::ATTR_ERRMODE);
        $this->connection->setAttribute(\PDO::ATTR_ERRMODE, \PDO::ERRMODE_EXCEPTION); // or a job is lost in silence
        try {
            $this->connection->prepare($sql)->execute($values);
        } finally {
            $this->connection->setAttribute(\PDO::ATTR_ERRMODE, $mode);
        }
    }
}
