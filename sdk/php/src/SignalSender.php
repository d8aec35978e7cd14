<?php

declare(strict_types=1);

namespace GoConsumer;

/**
 * Ends the wait of a step that has a Signal. Client and FakeClient implement it.
 *
 * Repeating a call succeeds and changes nothing, so repeat it after an outage. If the wait has ended in another way,
 * it throws an ApiError with endedBy. A step whose needs have not ended keeps the signal, and its state is waiting.
 */
interface SignalSender
{
    /**
     * Lets the step succeed.
     *
     * @param ?string $sender is shown with the step, beside the name of the token
     * @return array{state: 'waiting'|'awaiting'|'succeeded'|'failed'|'skipped'|'cancelled', repeated: bool}
     */
    public function signalWorkflow(string $id, string $step, mixed $result = null, ?string $sender = null): array;

    /**
     * Fails the step.
     *
     * @param non-empty-string $reason becomes the step's error
     * @return array{state: 'waiting'|'awaiting'|'succeeded'|'failed'|'skipped'|'cancelled', repeated: bool}
     */
    public function rejectStep(string $id, string $step, string $reason, ?string $sender = null): array;
}
