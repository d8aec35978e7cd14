<?php

declare(strict_types=1);

use Illuminate\Support\Str;

// As in a new project, the cache has a database of its own unless REDIS_URL names one.
$redis = static fn (int $database): array => [
    'url' => env('REDIS_URL'),
    'host' => env('REDIS_HOST', '127.0.0.1'),
    'password' => env('REDIS_PASSWORD'),
    'port' => env('REDIS_PORT', '6379'),
    'database' => $database,
];

return [
    'default' => 'pgsql',
    'connections' => [
        'pgsql' => ['driver' => 'pgsql', 'url' => env('DATABASE_URL'), 'charset' => 'utf8', 'prefix' => ''],
    ],
    'migrations' => 'migrations',
    'redis' => [
        'client' => extension_loaded('redis') ? 'phpredis' : 'predis',
        'options' => ['prefix' => Str::slug(env('APP_NAME', 'Shop'), '_') . '_database_'],
        'default' => $redis(0),
        'cache' => $redis(1),
    ],
];
