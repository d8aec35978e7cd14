<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal The methods of SignalSender, for Client and FakeClient. */
trait SendsSignals
{
    public function signalWorkflow(string $id, string $step, mixed $result = null, ?string $sender = null): array
    {
        $body = ['step' => $step, 'result' => $result, 'sender' => $sender];
        return $this->sendSignal($id, array_filter($body, static fn (mixed $value): bool => $value !== null));
    }

    public function rejectStep(string $id, string $step, string $reason, ?string $sender = null): array
    {
        if ($reason === '') {
            throw new \InvalidArgumentException('a rejection needs a reason');
        }
        $body = ['step' => $step, 'reject' => $reason, 'sender' => $sender];
        return $this->sendSignal($id, array_filter($body, static fn (?string $value): bool => $value !== null));
    }

    /**
     * @param array{step: string, result?: mixed, reject?: string, sender?: string} $body
     * @return array{state: string, repeated: bool}
     */
    abstract private function sendSignal(string $id, array $body): array;
}
