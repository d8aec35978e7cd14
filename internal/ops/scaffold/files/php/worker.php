<?php

declare(strict_types=1);

use GoConsumer\Fail;
use GoConsumer\Job;
use GoConsumer\Worker;

require __DIR__ . '/goconsumer/autoload.php';

// Load your application here, once.

$worker = new Worker();
$worker->handle('order.close', static function (Job $job): array {
    // Fail makes a dead letter. Other exceptions are retried.
    $id = $job->payload['id'] ?? throw new Fail('payload has no id');
    $job->log("closing order $id");
    return ['closed' => $id];
});
$worker->run();
