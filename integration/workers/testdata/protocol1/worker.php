<?php

declare(strict_types=1);

// Load your application here, once. Then read one job per line and write one reply.

$handle = static function (array $job): string {
    return 'Hello, ' . ($job['payload']['name'] ?? throw new RuntimeException('payload has no name'));
};

while (($line = fgets(STDIN)) !== false) {
    $job = json_decode($line, true, flags: JSON_THROW_ON_ERROR | JSON_BIGINT_AS_STRING);
    try {
        $reply = ['status' => 'SUCCESS', 'result' => $handle($job)];
    } catch (Throwable $error) {
        $reply = ['status' => 'RETRY', 'error' => $error->getMessage()];
    }
    $flags = JSON_THROW_ON_ERROR | JSON_INVALID_UTF8_SUBSTITUTE;
    // The first newline ends any unfinished line that the handler printed.
    fwrite(STDOUT, "\n" . json_encode(['jobId' => $job['jobId']] + $reply, $flags) . "\n");
}
