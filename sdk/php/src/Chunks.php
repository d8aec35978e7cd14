<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Divides a batch, so that each statement or command has a bounded size. */
final class Chunks
{
    private const MAX_JOBS = 500;
    private const MAX_BYTES = 256 << 10; // the statement fits a max_allowed_packet of 1 MiB

    /**
     * @param array<int, Envelope> $envelopes
     * @return \Generator<non-empty-array<int, Envelope>> with the keys of $envelopes
     */
    public static function of(array $envelopes): \Generator
    {
        $chunk = [];
        $bytes = 0;
        foreach ($envelopes as $index => $envelope) {
            $size = strlen($envelope->json);
            if ($chunk && (count($chunk) === self::MAX_JOBS || $bytes + $size > self::MAX_BYTES)) {
                yield $chunk;
                $chunk = [];
                $bytes = 0;
            }
            $chunk[$index] = $envelope;
            $bytes += $size;
        }
        if ($chunk) {
            yield $chunk;
        }
    }
}
