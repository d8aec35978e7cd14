<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Support\Arr;

/** @internal Translates a database connection of config/database.php for the host. */
final class PostgresAddress
{
    /**
     * @param array<string, mixed> $config of the connection, after Laravel has parsed its URL
     * @param ?string $schema of the queue connection
     * @throws SetupError
     */
    public static function url(array $config, ?string $schema): string
    {
        if ($config['driver'] !== 'pgsql') {
            throw new SetupError("consumer-postgres needs a PostgreSQL connection, not one of {$config['driver']}.");
        }
        if ($schema === null && ($config['prefix'] ?? '') !== '') {
            throw new SetupError(
                'The database connection has a table prefix, which the tables of the host do not take. '
                . "Give consumer-postgres a 'schema' of its own in config/queue.php.",
            );
        }
        $query = Arr::only($config, ['sslmode', 'sslcert', 'sslkey', 'sslrootcert']);
        $query['schema'] = $schema ?? self::firstSchema($config['search_path'] ?? $config['schema'] ?? []);
        $port = $config['port'] ?? null;
        $servers = [];
        foreach (explode(',', implode(',', (array) ($config['host'] ?? ''))) as $host) {
            if ($host === '' || str_starts_with($host, '/')) {
                $query += ['host' => $host, 'port' => $port];
                continue;
            }
            $host = trim($host, '[]');
            $servers[] = (str_contains($host, ':') ? "[$host]" : $host) . ($port ? ":$port" : '');
        }
        $password = (string) ($config['password'] ?? '');
        $login = rawurlencode((string) ($config['username'] ?? ''))
            . ($password === '' ? '' : ':' . rawurlencode($password));
        return 'postgres://' . ($login === '' ? '' : "$login@") . implode(',', $servers)
            . '/' . rawurlencode((string) $config['database'])
            . rtrim('?' . http_build_query(array_filter($query), '', '&', PHP_QUERY_RFC3986), '?');
    }

    /** @param list<string>|string $searchPath */
    private static function firstSchema(array|string $searchPath): ?string
    {
        $names = is_array($searchPath) ? $searchPath : preg_split('/[\s,"\']+/', $searchPath);
        return array_values(array_diff($names, ['', '$user']))[0] ?? null;
    }
}
