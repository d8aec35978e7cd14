<?php

declare(strict_types=1);

// The import of integration/worker/import.go.

use GoConsumer\{Fail, Job, Worker};

require __DIR__ . '/vendor/autoload.php';

$worker = new Worker();
$worker->handle('play.job', function (Job $job): void {
    $firstId = 2 ** 53 + 1;
    $nested = ['a' => [1, ['b' => 'é']], 'none' => null];
    $script = $job->payload['import'];
    $at = $job->loadCheckpoint() ?? ['nextId' => $firstId, 'nested' => $nested];
    if ($at['nested'] !== $nested) {
        throw new Fail('the checkpoint has changed');
    }
    for ($row = $at['nextId'] - $firstId; $row < $script['rows']; $row++) {
        if (($script['fail'][$job->attempt - 1] ?? null) === $row) {
            throw new Exception('the script says to fail');
        }
        usleep($script['ms'] * 1000);
        $line = sprintf("%s %d %d %d %d\n", $job->id, $row, $job->attempt, getmypid(), microtime(true) * 1000);
        file_put_contents(getenv('LEDGER') . '.rows', $line, FILE_APPEND);
        $at['nextId']++;
        try {
            $job->saveCheckpoint($at, wait: $script['wait'] ?? false);
        } catch (Exception $error) {
            isset($script['catch']) || throw $error;
        } catch (Throwable $error) {
            ($script['catch'] ?? '') === 'everything' || throw $error;
        }
    }
});
$worker->run();
