<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal The application's database connection: a PDO, or a connection of Doctrine DBAL or Laravel. */
final class SqlConnection
{
    /** A placeholder for text in base64, which no client_encoding can damage. */
    public const POSTGRES_TEXT = "convert_from(decode(?, 'base64'), "
        . "CASE getdatabaseencoding() WHEN 'UTF8' THEN 'UTF8' ELSE pg_client_encoding() END)";

    /** @param string $publisher is named in the error */
    public function __construct(private readonly object $connection, string $publisher)
    {
        $supported = $connection instanceof \PDO || $connection instanceof \Doctrine\DBAL\Connection
            || $connection instanceof \Illuminate\Database\Connection;
        if (!$supported) {
            throw new \InvalidArgumentException(
                "$publisher needs a PDO, or a connection of Doctrine DBAL or Laravel, not "
                . get_debug_type($connection),
            );
        }
    }

    /** Returns PostgreSQL, MySQL (also for MariaDB), or the driver's name for another database. */
    public function product(): string
    {
        $product = match (true) {
            $this->connection instanceof \PDO => $this->connection->getAttribute(\PDO::ATTR_DRIVER_NAME),
            $this->connection instanceof \Illuminate\Database\Connection => $this->connection->getDriverName(),
            default => self::classNames($this->connection->getDatabasePlatform()),
        };
        return match (1) {
            preg_match('/pgsql|postgres/i', $product) => 'PostgreSQL',
            preg_match('/mysql|mariadb/i', $product) => 'MySQL',
            default => explode(' ', $product)[0],
        };
    }

    /** @param list<string|int> $values */
    public function execute(string $sql, array $values): void
    {
        if ($this->connection instanceof \Doctrine\DBAL\Connection) {
            $this->connection->executeStatement($sql, $values);
            return;
        }
        if ($this->connection instanceof \Illuminate\Database\Connection) {
            $this->connection->insert($sql, $values);
            return;
        }
        $this->executeOnPdo($this->connection, $sql, $values);
    }

    /**
     * Runs a query that writes, and so must not go to a replica. Returns its only value.
     *
     * @param list<string|int> $values
     */
    public function selectText(string $sql, array $values): string
    {
        if ($this->connection instanceof \Doctrine\DBAL\Connection) {
            $statement = $this->connection->prepare($sql);
            foreach ($values as $i => $value) {
                $statement->bindValue($i + 1, $value);
            }
            return (string) $statement->executeQuery()->fetchOne();
        }
        if ($this->connection instanceof \Illuminate\Database\Connection) {
            $this->connection->recordsHaveBeenModified();
            return (string) current((array) $this->connection->selectOne($sql, $values, false));
        }
        return (string) $this->executeOnPdo($this->connection, $sql, $values)->fetchColumn();
    }

    /** @param list<string|int> $values */
    private function executeOnPdo(\PDO $pdo, string $sql, array $values): \PDOStatement
    {
        $mode = $pdo->getAttribute(\PDO::ATTR_ERRMODE);
        $pdo->setAttribute(\PDO::ATTR_ERRMODE, \PDO::ERRMODE_EXCEPTION); // or a job is lost in silence
        try {
            $statement = $pdo->prepare($sql);
            $statement->execute($values);
            return $statement;
        } finally {
            $pdo->setAttribute(\PDO::ATTR_ERRMODE, $mode);
        }
    }

    /** Includes the parents, because an application may extend Doctrine's platform. */
    private static function classNames(object $value): string
    {
        return implode(' ', [$value::class, ...class_parents($value)]);
    }
}
