<?php

declare(strict_types=1);

// Calls the client method in argv with the JSON on stdin, and prints the outcome.

use GoConsumer\{ApiError, BatchError, Client, JobFailed, JobRef, NewJob};

require __DIR__ . '/vendor/autoload.php';

$describe = function (mixed $value) use (&$describe): mixed {
    return match (true) {
        $value instanceof ApiError => [
            'ApiError', $value->status, $value->duplicateOf ?? $value->getMessage(), $value->unconfirmed,
        ],
        $value instanceof BatchError => ['BatchError', array_map($describe, $value->results)],
        $value instanceof JobFailed => ['JobFailed', $value->job['state']],
        $value instanceof Throwable => [(new ReflectionClass($value))->getShortName(), $value->getMessage()],
        default => $value,
    };
};

[, $url, $token, $method] = $argv;
$arg = json_decode(strtr(stream_get_contents(STDIN), ['delay_ms' => 'delayMs', 'max_attempts' => 'maxAttempts']), true);
try {
    $client = new Client($url, $token);
    $outcome = match ($method) {
        'publish' => $client->publish(new NewJob(...$arg)),
        'batch' => $client->publishBatch(array_map(fn (array $job): NewJob => new NewJob(...$job), $arg)),
        'wait' => $client->wait(new JobRef($arg['id'], $arg['process'] ?? null), $arg['timeout_ms'] ?? 60_000),
        default => $client->$method(new JobRef(...$arg)),
    };
} catch (Throwable $error) {
    $outcome = $error;
}
echo json_encode($describe($outcome), JSON_UNESCAPED_SLASHES);
