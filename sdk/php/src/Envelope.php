<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal A new job as it is stored, for the publishers that work without a host. */
final class Envelope
{
    private const MAX_ID_BYTES = 255;
    private const MAX_DELAY_MS = 100 * 365 * 24 * 3600 * 1000;
    private const MAX_ATTEMPTS = 2 ** 31 - 1;
    /** The highest number of each level. */
    private const LEVELS = ['critical' => -12.5, 'high' => -7.5, 'medium' => -2.5, 'normal' => 5, 'low' => INF];

    public readonly string $id;
    public readonly int $delayMs;
    /** The name of the job's level. */
    public readonly string $priority;
    public readonly string $json;

    /**
     * @param bool $setDueAt is false if a relay does that
     * @param bool $setPublishId lets tracking tell apart the publishes of an id that the caller chose
     * @throws \InvalidArgumentException|\JsonException
     */
    public function __construct(NewJob $job, bool $setDueAt = false, bool $setPublishId = false)
    {
        self::checkFields($job);
        $this->id = ($job->id ?? '') !== '' ? $job->id : 'job_' . gmdate('YmdHis_') . bin2hex(random_bytes(6));
        $this->delayMs = $job->delayMs ?? 0;
        $dueAt = (int) (microtime(true) * 1000) + $this->delayMs;

        $meta = Json::convert($job->meta, false);
        self::checkMeta($meta, $this->delayMs, $dueAt);
        $this->priority = self::level($job->priority ?? $meta['priority'] ?? 'normal');
        if (isset($job->priority) || isset($meta['priority'])) {
            $meta['priority'] = $this->priority;
        }
        if ($setPublishId && $this->id === $job->id) {
            $meta['publishId'] ??= bin2hex(random_bytes(8));
        }
        if ($setDueAt && $this->delayMs > 0) {
            $meta['dueAt'] = $dueAt;
        }
        $payload = Json::convert($job->payload ?? new \stdClass(), false);
        if (!is_array($payload) && !$payload instanceof \stdClass) {
            throw new \InvalidArgumentException('the payload must encode to a JSON object or list');
        }
        $members = ['v' => 1, 'jobId' => $this->id, 'jobType' => $job->type, 'payload' => $payload];
        $members += ['meta' => (object) $meta, 'attempt' => 1];
        if ($job->maxAttempts) {
            $members['maxAttempts'] = $job->maxAttempts;
        }
        $now = gettimeofday();
        $members += ['createdAt' => $now['sec'], 'createdAtUs' => $now['sec'] * 1_000_000 + $now['usec']];
        $this->json = json_encode($members, Json::FLAGS);
    }

    public static function checkQueue(string $queue): void
    {
        if (!preg_match('/^\P{Cc}{1,1000}$/uD', $queue)) {
            throw new \InvalidArgumentException('a queue name has 1 to 1,000 characters and no control characters');
        }
    }

    /** Refuses a job that names another process than that of the publisher's queue. */
    public static function checkProcess(NewJob $job, string $process, string $publisher): void
    {
        if ($job->process !== null && $job->process !== $process) {
            throw new \InvalidArgumentException("this $publisher publishes to process $process, not $job->process");
        }
    }

    private static function checkFields(NewJob $job): void
    {
        $problem = match (true) {
            $job->type === '' => 'the job type is empty',
            in_array($job->id, ['.', '..', '/'], true) || strlen($job->id ?? '') > self::MAX_ID_BYTES
                => 'the id must be usable as a URL path segment and have at most ' . self::MAX_ID_BYTES . ' bytes',
            ($job->delayMs ?? 0) < 0 || ($job->delayMs ?? 0) > self::MAX_DELAY_MS
                => "delayMs is $job->delayMs, which is not between 0 and 100 years",
            ($job->maxAttempts ?? 0) < 0 || ($job->maxAttempts ?? 0) > self::MAX_ATTEMPTS
                => "maxAttempts is $job->maxAttempts, which is not between 0 and " . self::MAX_ATTEMPTS,
            default => null,
        };
        if ($problem !== null) {
            throw new \InvalidArgumentException($problem);
        }
    }

    /**
     * Refuses the members that a host would ignore or reject later.
     *
     * @param array<string, mixed> $meta
     */
    private static function checkMeta(array $meta, int $delayMs, int $dueAt): void
    {
        $deadline = isset($meta['deadline']) ? self::milliseconds($meta['deadline']) : INF;
        $problem = match (true) {
            array_key_exists('', $meta) => 'a meta key is empty',
            isset($meta['timeoutMs']) && !(is_numeric($meta['timeoutMs']) && $meta['timeoutMs'] > 0)
                => 'meta.timeoutMs must be a number of milliseconds',
            isset($meta['backoff']) && !self::isBackoff((array) $meta['backoff'])
                => "meta.backoff must be like ['type' => 'fixed', 'delay' => 1000]",
            $deadline === null => 'meta.deadline must be a time in Unix milliseconds, or a date with a zone',
            $deadline <= $dueAt => 'meta.deadline is before the job is due, so it would never run',
            isset($meta['debounceKey'], $meta['uniqueKey'])
                => 'meta.debounceKey cannot be combined with meta.uniqueKey',
            isset($meta['debounceKey']) && $delayMs > 0 => 'meta.debounceKey cannot be combined with delayMs',
            default => null,
        };
        if ($problem !== null) {
            throw new \InvalidArgumentException($problem);
        }
    }

    /** @param array<mixed> $backoff */
    private static function isBackoff(array $backoff): bool
    {
        $delay = $backoff['delay'] ?? null;
        return in_array($backoff['type'] ?? null, ['fixed', 'linear', 'exponential'], true)
            && (is_int($delay) || is_float($delay)) && $delay >= 0;
    }

    /** Reads a time as the host does. Numbers from 1998 to 2198 in seconds are seconds. */
    private static function milliseconds(mixed $time): ?float
    {
        if (is_numeric($time)) {
            return $time >= 9e8 && $time < 7.2e9 ? $time * 1000 : (float) $time;
        }
        $isoWithZone = '/^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/D';
        $date = is_string($time) && preg_match($isoWithZone, $time) ? date_create($time) : false;
        return $date ? (float) $date->format('Uv') : null;
    }

    private static function level(mixed $priority): string
    {
        foreach (self::LEVELS as $name => $highest) {
            if (is_numeric($priority) ? $priority <= $highest : is_string($priority) && !strcasecmp($priority, $name)) {
                return $name;
            }
        }
        throw new \InvalidArgumentException('priority must be critical, high, medium, normal, low or a number');
    }
}
