<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Support\Arr;
use Illuminate\Support\ConfigurationUrlParser;

/** @internal Translates a Redis connection of config/database.php for the host, without connecting. */
final class RedisAddress
{
    /** The host's tls keys, by the name of PHP's stream option. */
    private const TLS_KEYS = [
        'cafile' => 'ca', 'local_cert' => 'cert', 'local_pk' => 'key', 'peer_name' => 'server_name',
    ];

    private readonly string $client;
    private readonly bool $isCluster;
    /** @var non-empty-list<array<string, mixed>> */
    private readonly array $nodes;
    /** @var array<string, mixed> the first node's settings together with the options */
    private readonly array $settings;

    /** @param array<string, mixed> $redis the section redis of config/database.php */
    public function __construct(array $redis, private readonly string $name)
    {
        $this->client = $redis['client'] ?? 'phpredis';
        $this->isCluster = !isset($redis[$name]);
        $own = $redis[$name] ?? $redis['clusters'][$name]
            ?? throw new SetupError("config/database.php has no Redis connection $name");
        $own = is_string($own) ? ['url' => $own] : $own;
        $listed = array_values(array_filter($own, is_int(...), ARRAY_FILTER_USE_KEY));
        $this->nodes = array_map(self::parse(...), $listed ?: [$own]);

        $options = array_merge(
            $redis['options'] ?? [],
            $this->isCluster ? $redis['clusters']['options'] ?? [] : [],
            $own['options'] ?? [],
        );
        $defaults = $this->client === 'predis' ? $options['parameters'][$name] ?? $options['parameters'] ?? [] : [];
        $node = array_filter($this->nodes[0], static fn (mixed $value): bool => $value !== null);
        $ownPrefix = $this->isCluster ? [] : Arr::only($node, 'prefix');
        $this->settings = array_merge($defaults, $node, $options, $ownPrefix);
    }

    public function keyPrefix(): string
    {
        return (string) ($this->settings['prefix'] ?? '');
    }

    /**
     * Returns an entry of the host's section transports.
     *
     * @return array{url: string, tls?: array<string, string>}
     * @throws SetupError
     */
    public function endpoint(): array
    {
        $this->checkSupported();
        $host = (string) ($this->settings['host'] ?? '');
        $database = $this->isCluster ? null : (int) ($this->settings['database'] ?? 0);
        $scheme = strtolower(strstr($host, '://', true) ?: $this->settings['scheme'] ?? 'tcp');
        if ($scheme === 'unix' || str_starts_with($host, '/')) {
            $socket = $this->settings['path'] ?? self::withoutScheme($host);
            return ['url' => "unix://{$this->login()}$socket?db=$database"];
        }

        $usesTls = in_array($scheme, ['tls', 'rediss', 'ssl'], true);
        $stream = $usesTls ? $this->streamOptions() : [];
        $query = array_filter([
            'master' => $this->isSentinel() ? $this->settings['service'] ?? 'mymaster' : null,
            'skip_verify' => ($stream['verify_peer'] ?? true) ? null : 'true',
        ]);
        $url = ($usesTls ? 'rediss' : 'redis')
            . ($this->isCluster ? '+cluster' : ($this->isSentinel() ? '+sentinel' : ''))
            . "://{$this->login()}"
            . implode(',', array_map(self::hostAndPort(...), $this->nodes))
            . ($database === null ? '' : "/$database")
            . ($query === [] ? '' : '?' . http_build_query($query, '', '&', PHP_QUERY_RFC3986));
        $tls = [];
        foreach (array_intersect_key(self::TLS_KEYS, array_filter($stream)) as $option => $key) {
            $tls[$key] = $stream[$option];
        }
        if (isset($tls['cert'])) {
            // PHP reads the key from the certificate's file by default.
            $tls['key'] ??= $tls['cert'];
        }
        return ['url' => $url] + ($tls === [] ? [] : ['tls' => $tls]);
    }

    private function checkSupported(): void
    {
        $isSharded = $this->isCluster && $this->client === 'predis' && ($this->settings['cluster'] ?? '') !== 'redis';
        $problem = match (true) {
            !in_array($this->client, ['phpredis', 'predis'], true) => "uses the client $this->client",
            $isSharded => 'is sharded by the client',
            count($this->nodes) > 1 && !$this->isCluster && !$this->isSentinel() => 'lists several servers',
            default => null,
        };
        if ($problem !== null) {
            throw new SetupError(
                "The Redis connection $this->name $problem, so its address is unknown. "
                . "Name another one as 'connection' in config/queue.php.",
            );
        }
    }

    private function isSentinel(): bool
    {
        return ($this->settings['replication'] ?? null) === 'sentinel';
    }

    private function login(): string
    {
        $password = $this->settings['password'] ?? '';
        [$user, $password] = is_array($password)
            ? array_pad(array_values($password), -2, '')
            : [$this->settings['username'] ?? '', $password];
        if ((string) $password === '') {
            return '';
        }
        return rawurlencode((string) $user) . ':' . rawurlencode((string) $password) . '@';
    }

    /** @return array<string, mixed> */
    private function streamOptions(): array
    {
        $context = $this->settings['context'] ?? [];
        return $this->settings['ssl'] ?? $context['stream'] ?? $context['ssl'] ?? $context;
    }

    /**
     * @param array<string, mixed>|string $node
     * @return array<string, mixed>
     */
    private static function parse(array|string $node): array
    {
        $parsed = (new ConfigurationUrlParser())->parseConfiguration($node);
        if (in_array($parsed['driver'] ?? '', ['tcp', 'tls'], true)) {
            $parsed['scheme'] = $parsed['driver'];
        }
        return $parsed;
    }

    /** @param array<string, mixed> $node */
    private static function hostAndPort(array $node): string
    {
        $host = trim(self::withoutScheme((string) ($node['host'] ?? '127.0.0.1')), '[]');
        return (str_contains($host, ':') ? "[$host]" : $host) . ':' . (($node['port'] ?? null) ?: 6379);
    }

    private static function withoutScheme(string $host): string
    {
        return preg_replace('~^\w+://~', '', $host);
    }
}
