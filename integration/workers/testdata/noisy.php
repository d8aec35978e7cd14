<?php

declare(strict_types=1);

// A worker that prints misleading lines around each reply. It records every run in
// $RUNS, fails each 50th job and discards the others, with the payload's number as the error.

$runs = fopen((string) getenv('RUNS'), 'a');
$previous = '';
while (($line = fgets(STDIN)) !== false) {
    $job = json_decode($line, true, flags: JSON_THROW_ON_ERROR);
    $n = $job['payload']['n'];
    fwrite($runs, getmypid() . "\n");
    echo [$previous, $line, "{\"status\":\"SUCCESS\"}\n", "Warning: {\"\n", 'unfinished'][$n % 5];
    usleep(200);
    $previous = json_encode(['jobId' => $job['jobId'], 'status' => $n % 50 ? 'DISCARD' : 'FAIL', 'error' => "$n"]);
    echo "\n$previous\n";
}
