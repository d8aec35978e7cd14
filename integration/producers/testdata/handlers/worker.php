<?php

// Appends each job to the file $LEDGER, and fails while $LEDGER.fail exists.

declare(strict_types=1);

use GoConsumer\{Job, Retry, Worker};

require __DIR__ . '/../../../../sdk/php/autoload.php';

$worker = new Worker();
$worker->handle('*', function (Job $job): void {
    $ledger = (string) getenv('LEDGER');
    $run = [
        'jobId' => $job->id,
        'jobType' => $job->type,
        'attempt' => $job->attempt,
        'payload' => $job->payload,
        'meta' => $job->meta,
        'origin' => $job->origin,
    ];
    file_put_contents($ledger, json_encode($run, JSON_THROW_ON_ERROR) . "\n", FILE_APPEND);
    clearstatcache();
    if (file_exists("$ledger.fail")) {
        throw new Retry('told to fail');
    }
});
$worker->run();
