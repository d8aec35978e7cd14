<?php

declare(strict_types=1);

// A resident application with a database. It registers no hook and no middleware.

use Doctrine\DBAL\DriverManager;
use Doctrine\DBAL\Exception\UniqueConstraintViolationException;
use Doctrine\ORM\{Configuration, EntityManager};
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use GoConsumer\{Fail, Job, Split, Worker};

require __DIR__ . '/vendor/autoload.php';
require 'Doctrine/ORM/autoload.php';
require __DIR__ . '/Order.php';
require __DIR__ . '/sentry.php';

$port = (int) ($argv[1] ?? 0);
$configuration = new Configuration();
$configuration->setMetadataDriverImpl(new AttributeDriver([]));
$configuration->setProxyDir(__DIR__);
$configuration->setProxyNamespace('Proxies');
$settings = ['driver' => 'pdo_pgsql', 'host' => '127.0.0.1', 'port' => $port, 'user' => 'test', 'dbname' => 'postgres'];
$entities = new EntityManager(DriverManager::getConnection($settings), $configuration);
$pdo = $port ? new PDO("pgsql:host=127.0.0.1;port=$port;dbname=postgres", 'test') : null;
$persist = static function (Job $job) use ($entities): void {
    $entities->persist(new Shop\Order($job->payload[0]));
    $entities->flush();
    $entities->clear();
};

$worker = new Worker();
$worker->mapError(RangeException::class, Fail::class);
$worker->handle('persist', $persist);
$worker->handle('persist.quietly', static function (Job $job) use ($persist): void {
    try {
        $persist($job);
    } catch (UniqueConstraintViolationException) {
        $job->log('the order exists');
    }
});
$worker->handle('insert', static function (Job $job) use ($pdo): void {
    $pdo->prepare('INSERT INTO orders VALUES (?)')->execute($job->payload);
});
$worker->handle('throw', fn (Job $job): never => throw new $job->payload[0]('thrown'));
$worker->handle('pid', static function (Job $job): int {
    if ($job->payload) {
        $job->retire($job->payload[0]);
    }
    return getmypid();
});
$worker->handle('yield', static function (): Generator {
    yield from [1, 2, 3];
    yield from [4, 5];
});
$worker->handleBulk('bulk', static function (array $jobs): array {
    $results = [];
    foreach ($jobs as $job) {
        $job->log("row $job->id");
        $results[] = match ($job->payload[0]) {
            'split' => throw new Split(new Fail('bad batch')),
            'fail' => new Fail('bad row'),
            'resource' => STDIN,
            default => "$job->id of " . count($jobs),
        };
    }
    return $results;
});
$worker->run();
