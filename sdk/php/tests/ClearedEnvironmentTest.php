<?php

declare(strict_types=1);

namespace GoConsumer\Tests;

use PHPUnit\Framework\TestCase;

/** Runs a worker without the host's variables, as a wrapper such as sudo does. */
final class ClearedEnvironmentTest extends TestCase
{
    public function testWorkerSpeaksProtocol2AndExitsWhenRetired(): void
    {
        $code = 'require $argv[1]; $w = new GoConsumer\Worker();'
            . '$w->handleBulk("bulk", fn (array $jobs) => [count($jobs)]);'
            . '$w->handle("last", fn () => $w->retire("done")); $w->run();';
        $command = [PHP_BINARY, '-r', $code, __DIR__ . '/../autoload.php'];
        $process = proc_open($command, [['pipe', 'r'], ['pipe', 'w']], $pipes, null, []);
        $input = '';
        foreach (['bulk', 'unknown', 'last', 'bulk'] as $id => $type) {
            $envelope = ['jobId' => "$id", 'jobType' => $type, 'payload' => [], 'meta' => [], 'attempt' => 1];
            $input .= json_encode($envelope) . "\n";
        }
        fwrite($pipes[0], $input);
        fclose($pipes[0]);
        $lines = preg_split('/\n+/', trim(stream_get_contents($pipes[1])));

        self::assertSame(0, proc_close($process));
        self::assertSame([
            '{"consumerProtocol":2}',
            '{"consumerProtocol":2,"jobId":"0","status":"SUCCESS","result":1}',
            '{"consumerProtocol":2,"jobId":"1","status":"UNREGISTERED",'
                . '"error":"the worker has no handler for job type unknown"}',
            '{"consumerProtocol":2,"jobId":"2","retire":"done","status":"SUCCESS"}',
        ], $lines);
    }
}
