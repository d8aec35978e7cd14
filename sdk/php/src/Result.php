<?php

declare(strict_types=1);

namespace GoConsumer;

/** How a job ended in a unit test. */
final class Result
{
    /**
     * @param 'SUCCESS'|'RETRY'|'DEFER'|'FAIL'|'DISCARD'|'UNREGISTERED' $status
     * @param mixed $value the job's result, as a client would read it
     * @param string $error also says why the result of a successful job was dropped or changed
     * @param int $delayMs 0 stands for the retry policy's delay
     * @param ?string $retire why the worker would be replaced
     */
    public function __construct(
        public readonly string $status,
        public readonly mixed $value = null,
        public readonly string $error = '',
        public readonly int $delayMs = 0,
        public readonly ?string $retire = null,
    ) {
    }
}
