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
    private const MYSQL_TEXT = 'convert(from_base64(?) USING utf8mb4)';

    private readonly SqlConnection $connection;

    /**
     * @param object $connection to PostgreSQL, MySQL or MariaDB: a PDO, or a connection of Doctrine DBAL or Laravel
     * @param ?string $process for jobs that name none
     */
    public function __construct(object $connection, private readonly ?string $process = null)
    {
        $this->connection = new SqlConnection($connection, 'Outbox');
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
            $this->connection->execute("INSERT INTO consumer_outbox (process, job, delay_ms) VALUES $rows", $values);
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

    /** Returns a placeholder for text in base64, which no character set of the application's session can damage. */
    private function textPlaceholder(): string
    {
        $product = $this->connection->product();
        return match ($product) {
            'PostgreSQL' => SqlConnection::POSTGRES_TEXT,
            'MySQL' => self::MYSQL_TEXT,
            default => throw new \InvalidArgumentException(
                "the outbox needs PostgreSQL, MySQL or MariaDB, not $product",
            ),
        };
    }
}
