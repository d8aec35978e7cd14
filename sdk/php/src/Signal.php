<?php

declare(strict_types=1);

namespace GoConsumer;

/** Makes a Step wait for SignalSender::signalWorkflow or rejectStep, and run no job. */
final class Signal implements \JsonSerializable
{
    /** @param ?int $timeoutMs when the step fails, from the end of its needs; by default it has no limit of its own */
    public function __construct(public readonly ?int $timeoutMs = null)
    {
    }

    public function jsonSerialize(): object
    {
        return (object) ($this->timeoutMs === null ? [] : ['timeout_ms' => $this->timeoutMs]);
    }
}
