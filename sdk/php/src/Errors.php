<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Turns the exceptions of handlers into replies, and reports them to the hooks and to Sentry. */
final class Errors
{
    /** @var array<class-string<\Throwable>, string> */
    public array $statuses = [];
    /** @var list<callable(\Throwable, Job): mixed> */
    public array $hooks = [];

    /**
     * Reports an exception and returns the job's reply.
     *
     * @return array<string, string|int>
     */
    public function handle(\Throwable $error, Job $job): array
    {
        if ($error instanceof Outcome || $error instanceof Yielded) {
            return self::outcomeReply($error);
        }
        $job->retireReason ??= BrokenState::after($error);
        $status = $this->mappedStatus($error);
        $hooks = $this->hooks;
        if ($status === null && function_exists('Sentry\captureException')) {
            $hooks[] = self::reportToSentry(...);
        }
        foreach ($hooks as $hook) {
            try {
                $hook($error, $job);
            } catch (\Throwable $hookError) { // it must not hide the job's error
                error_log('error hook failed: ' . self::describe($hookError));
            }
        }
        return ['status' => $status ?? Retry::STATUS, 'error' => self::describe($error)];
    }

    /** @return array<string, string|int|bool> */
    public static function outcomeReply(Outcome|Yielded $outcome): array
    {
        $reply = ['status' => $outcome::STATUS, 'error' => $outcome->getMessage(), 'retryAfterMs' => $outcome->delayMs];
        if ($outcome instanceof Yielded) {
            return $reply + ['continue' => true];
        }
        return $outcome instanceof Hold ? $reply + ['hold' => true] : $reply;
    }

    /** Returns the stack of an exception and its causes, without arguments, which may be secrets. */
    public static function describe(\Throwable $error): string
    {
        $text = get_debug_type($error) . ": {$error->getMessage()}\n    at {$error->getFile()}:{$error->getLine()}";
        foreach ($error->getTrace() as $frame) {
            $text .= sprintf("\n    at %s:%d %s()", $frame['file'] ?? '?', $frame['line'] ?? 0, $frame['function']);
        }
        $cause = $error->getPrevious();
        return $cause ? "$text\nCaused by: " . self::describe($cause) : $text;
    }

    private function mappedStatus(\Throwable $error): ?string
    {
        foreach ($this->statuses as $class => $status) {
            if ($error instanceof $class) {
                return $status;
            }
        }
        return null;
    }

    private static function reportToSentry(\Throwable $error, Job $job): void
    {
        \Sentry\withScope(static function (object $scope) use ($error, $job): void {
            $scope->setTag('job.type', $job->type);
            $scope->setContext('job', ['id' => $job->id, 'type' => $job->type, 'attempt' => $job->attempt]);
            \Sentry\captureException($error);
        });
    }
}
