<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\NewJob;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\InvalidPayloadException;

/**
 * Publishes Laravel's jobs. The payload is Laravel's own, and the job type is its display name.
 * Parameters have no types where Laravel's contract has none.
 */
abstract class Queue extends \Illuminate\Queue\Queue implements QueueContract
{
    /** The host's time limit is longer than the job's, so that Laravel handles a timeout first. */
    public const TIMEOUT_MARGIN_S = 10;
    /** Stands for $timeout = 0, which means no limit. */
    private const YEAR_S = 365 * 24 * 3600;

    /** @var list<NewJob>|null the jobs of the running call of bulk() */
    private ?array $collected = null;

    /** @param array<string, mixed> $settings of the connection */
    public function __construct(protected readonly array $settings)
    {
        $this->dispatchAfterCommit = $settings['after_commit'] ?? false;
    }

    /** @internal Returns the queue that gets the jobs of another after Queue::forward(), which Laravel 13 has added. */
    public static function destination(Container $app, ?string $connection, string $queue): string
    {
        $routes = $app->bound('queue.routes') ? $app->make('queue.routes') : null;
        $canForward = $routes !== null && method_exists($routes, 'forwardedQueue');
        return $canForward ? (string) $routes->forwardedQueue(queue: $queue, connection: $connection) : $queue;
    }

    abstract protected function publish(NewJob $job): void;

    /** @param list<NewJob> $jobs of one queue */
    protected function publishAll(string $queue, array $jobs): void
    {
        foreach ($jobs as $job) {
            $this->publish($job);
        }
    }

    public function push($job, $data = '', $queue = null): mixed
    {
        $payload = $this->createPayload($job, $this->queueName($queue), $data);
        return $this->enqueueUsing($job, $payload, $queue, null, fn (string $payload): string
            => $this->pushRaw($payload, $queue));
    }

    public function later($delay, $job, $data = '', $queue = null): mixed
    {
        $payload = $this->createPayload($job, $this->queueName($queue), $data, $delay);
        return $this->enqueueUsing($job, $payload, $queue, $delay, fn (string $payload): string
            => $this->pushRaw($payload, $queue, ['delay' => $delay]));
    }

    /** Publishes nothing if one of the jobs throws, for example because it cannot be serialized. */
    public function bulk($jobs, $data = '', $queue = null): void
    {
        $byQueue = [];
        foreach ($this->collect((array) $jobs, $data, $queue) as $job) {
            $byQueue[$job->process][] = $job;
        }
        foreach ($byQueue as $name => $group) {
            $this->publishAll((string) $name, $group);
        }
    }

    /**
     * Returns the job's id, which is Laravel's uuid for a job that has made no attempts.
     *
     * @param array{delay?: \DateTimeInterface|\DateInterval|int, attempts?: int} $options
     */
    public function pushRaw($payload, $queue = null, array $options = []): string
    {
        $members = json_decode($payload, true);
        if (!is_string($members['job'] ?? null)) {
            throw new InvalidPayloadException('a raw payload must be a JSON object with the member "job"');
        }
        $queue = $this->queueName($queue);
        $attempts = $options['attempts'] ?? 0;
        $id = ($members['uuid'] ?? bin2hex(random_bytes(16))) . ($attempts > 0 ? "_$attempts" : '');
        $meta = ['laravelConnection' => $this->getConnectionName(), 'laravelQueue' => $queue];
        if ($attempts > 0) {
            $meta['laravelAttempts'] = $attempts;
        }
        $tries = $members['maxTries'] ?? null;
        $hasUnlimitedTries = isset($members['retryUntil']) || ($tries !== null && (int) $tries === 0);
        if (!$hasUnlimitedTries) {
            // 0 stands for the --tries of the worker.
            $meta['handlerAttempts'] = $tries === null ? 0 : max((int) $tries - $attempts, 1);
        }
        if (isset($members['timeout'])) {
            $seconds = $members['timeout'] > 0 ? (int) $members['timeout'] : self::YEAR_S;
            $meta['timeoutMs'] = ($seconds + self::TIMEOUT_MARGIN_S) * 1000;
        }
        $job = new NewJob(
            type: (string) ($members['displayName'] ?? '') ?: $members['job'],
            payload: $members,
            process: $queue,
            id: $id,
            meta: $meta,
            delayMs: max($this->secondsUntil($options['delay'] ?? 0), 0) * 1000,
        );
        if ($this->collected === null) {
            $this->publish($job);
        } else {
            $this->collected[] = $job;
        }
        return $id;
    }

    public function pop($queue = null): never
    {
        $text = "the jobs of the connection {$this->getConnectionName()} come from a host: "
            . 'use `php artisan consumer:run` or `consumer run` in place of queue:work, '
            . 'and add --watch in place of queue:listen';
        // Those commands only log the exception, and would look healthy.
        file_put_contents('php://stderr', "No job runs, because $text\n");
        throw new \LogicException($text);
    }

    /**
     * Adds the result of consumerKeys(), because the host cannot read a serialized job. As a part of the payload,
     * it also outlasts failed_jobs.
     *
     * @return array<string, mixed>
     */
    protected function createObjectPayload($job, $queue): array
    {
        $payload = parent::createObjectPayload($job, $queue);
        $owner = match (true) {
            $job instanceof SendQueuedMailable => $job->mailable,
            $job instanceof SendQueuedNotifications => $job->notification,
            $job instanceof CallQueuedListener => $job->data[0] ?? null,
            default => $job,
        };
        if (is_object($owner) && method_exists($owner, 'consumerKeys')) {
            $payload['keys'] = $owner->consumerKeys();
        }
        return $payload;
    }

    protected function queueName(mixed $queue): string
    {
        $name = match (true) {
            $queue instanceof \BackedEnum => $queue->value,
            $queue instanceof \UnitEnum => $queue->name,
            default => $queue,
        };
        $name = (string) ($name ?: $this->settings['queue'] ?? 'default');
        return self::destination($this->container, $this->getConnectionName(), $name);
    }

    /**
     * Returns the jobs that push() and later() would publish now. Those that wait for a commit are not among them.
     *
     * @param array<mixed> $jobs
     * @return list<NewJob>
     */
    private function collect(array $jobs, mixed $data, mixed $queue): array
    {
        // A listener of JobQueued may call bulk() too.
        $outer = $this->collected;
        $this->collected = [];
        try {
            foreach ($jobs as $job) {
                $delay = $this->delayOf($job);
                if ($delay !== null) {
                    $this->later($delay, $job, $data, $queue);
                } else {
                    $this->push($job, $data, $queue);
                }
            }
            return $this->collected;
        } finally {
            $this->collected = $outer;
        }
    }

    /** Laravel 13 also takes the delay from an attribute. */
    private function delayOf(mixed $job): mixed
    {
        if (is_object($job) && method_exists($this, 'getAttributeValue') && class_exists(Delay::class)) {
            return $this->getAttributeValue($job, Delay::class, 'delay');
        }
        return $job->delay ?? null;
    }
}
