<?php

declare(strict_types=1);

// Publishes the jobs on stdin without a host, and prints their ids or the error.
// Arguments: the kind of connection, its address, and the publisher's named arguments as JSON.

use GoConsumer\{ApiError, BatchError, NewJob, Outbox, PostgresQueue, RedisQueue};

require __DIR__ . '/vendor/autoload.php';
require 'Doctrine/DBAL/autoload.php';
require 'Illuminate/Database/autoload.php';
require 'Predis/autoload.php';

[, $kind, $address, $arguments] = $argv;
$url = parse_url($address);
$driver = ($url['scheme'] ?? '') === 'postgres' ? 'pgsql' : 'mysql';
$database = ltrim($url['path'] ?? '', '/');
$dsn = "$driver:host=$url[host];port=$url[port];dbname=$database";
$connection = match ($kind) {
    'PDO', 'Laravel' => new PDO($dsn, $url['user'], $url['pass'] ?? '', [
        PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT,
    ]),
    'DBAL' => Doctrine\DBAL\DriverManager::getConnection([
        'driver' => "pdo_$driver", 'dbname' => $database, 'password' => $url['pass'] ?? '',
        'host' => $url['host'], 'port' => $url['port'], 'user' => $url['user'],
    ]),
    'phpredis' => new Redis(),
    'RedisCluster' => new RedisCluster(null, [$address]),
    'Predis' => new Predis\Client($address, ['prefix' => 'app:']),
    'PredisCluster' => new Predis\Client([$address], ['prefix' => 'app:', 'cluster' => 'redis']),
};
if ($connection instanceof Redis) {
    $connection->connect($url['host'], $url['port']);
}
if ($connection instanceof Redis || $connection instanceof RedisCluster) {
    $connection->setOption(Redis::OPT_PREFIX, 'app:');
    $connection->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
}

$input = json_decode(stream_get_contents(STDIN), true);
$jobs = array_map(static fn (array $job): NewJob => new NewJob(...$job), $input['jobs']);
$arguments = json_decode($arguments, true);
try {
    if (isset($url['user'])) {
        $connection->exec($driver === 'pgsql' ? "SET client_encoding = 'LATIN1'" : 'SET NAMES latin1');
        $connection->beginTransaction();
        $class = isset($arguments['queue']) ? PostgresQueue::class : Outbox::class;
        $wrapped = $connection;
        if ($kind === 'Laravel') {
            $connection->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_EXCEPTION);
            $wrapped = new Illuminate\Database\PostgresConnection($connection, config: ['driver' => $driver]);
        }
        $refs = (new $class($wrapped, ...$arguments))->publishBatch($jobs);
        $connection->{$input['end'] ?? 'commit'}();
    } else {
        $refs = (new RedisQueue($connection, ...$arguments))->publishBatch($jobs);
    }
    echo 'published ', implode(' ', array_column($refs, 'id'));
} catch (BatchError $error) {
    $describe = static fn (object $result): string => $result instanceof ApiError ? $result->getMessage() : $result->id;
    echo 'BatchError: ', implode('; ', array_map($describe, $error->results));
} catch (Throwable $error) {
    echo $error::class, ': ', $error->getMessage();
}
