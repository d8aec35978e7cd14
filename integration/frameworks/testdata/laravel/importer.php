<?php

declare(strict_types=1);

// A worker of the application's own, which boots Laravel for its database.

use App\Notes;
use GoConsumer\{CheckpointError, Job, Worker};
use Illuminate\Support\Facades\DB;

require __DIR__ . '/vendor/autoload.php';

$app = require __DIR__ . '/bootstrap/app.php';
$app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();

$worker = new Worker();
$worker->handle('import', static function (Job $job): void {
    $job->saveCheckpoint(1);
    try {
        DB::transaction(static fn () => $job->saveCheckpoint(2));
    } catch (CheckpointError) {
        Notes::add('import', "refused at {$job->loadCheckpoint()}");
    }
});
$worker->run();
