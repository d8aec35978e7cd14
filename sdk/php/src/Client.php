<?php

declare(strict_types=1);

namespace GoConsumer;

/** Publishes and controls jobs, workflows and schedules through the host's REST API. It needs allow_url_fopen. */
class Client implements ClientInterface, SignalSender
{
    use SendsSignals;

    private const REQUEST_TIMEOUT_S = 30;
    private const WORKFLOW_CHANGE_TIMEOUT_S = 300; // for up to 200,000 steps
    private const POLL_MS = 15_000;
    private const MAX_WARNINGS = 20;
    private const TRANSIENT = [0, 429, 502, 503, 504];

    /** @var array<string, true> the warnings about workflows that have been logged */
    private static array $warned = [];

    private readonly string $url;
    private readonly string $token;

    /**
     * @param string $url of the admin server, such as http://127.0.0.1:9090
     * @param string $token without one, a server on this machine gets the one that it has made
     */
    public function __construct(string $url, #[\SensitiveParameter] string $token = '')
    {
        if (!preg_match('~^https?://[^/@]+(/|$)~', $url)) {
            throw new \InvalidArgumentException('url must be http:// or https://, without credentials');
        }
        if (preg_match('/[[:cntrl:]]/', $token = trim($token))) {
            throw new \InvalidArgumentException('token must not contain control characters');
        }
        $this->url = rtrim($url, '/');
        $this->token = $token;
    }

    public function publish(NewJob $job): JobRef
    {
        $created = $this->request('POST', '/jobs', Json::encode($job));
        return new JobRef($created['id'], $created['process']);
    }

    public function publishBatch(iterable $jobs): array
    {
        $list = is_array($jobs) ? array_values($jobs) : iterator_to_array($jobs, false);
        $results = $published = [];
        foreach ($this->request('POST', '/jobs/batch', Json::encode(['jobs' => $list]))['items'] as $item) {
            if (isset($item['error'])) {
                $results[] = new ApiError($item['error']['status'], $item['error']);
            } else {
                $results[] = $published[] = new JobRef($item['id'], $item['process']);
            }
        }
        return count($published) === count($results) ? $published : throw new BatchError($results);
    }

    public function get(JobRef $job): array
    {
        return $this->request('GET', self::path($job, ''));
    }

    public function cancel(JobRef $job): void
    {
        $this->request('POST', self::path($job, '/cancel'));
    }

    public function reschedule(JobRef $job, ?\DateTimeInterface $at = null, ?int $delayMs = null): void
    {
        $body = array_filter(['at' => $at, 'delay_ms' => $delayMs], static fn (mixed $value): bool => $value !== null);
        $this->request('POST', self::path($job, '/reschedule'), Json::encode((object) $body));
    }

    public function wait(JobRef $job, int $timeoutMs = 60_000): mixed
    {
        $path = static fn (array $query): string => self::path($job, '/wait', $query);
        $record = $this->poll($path, ['complete', 'dead', 'discarded'], $timeoutMs, "job $job->id");
        return match (true) {
            $record['state'] !== 'complete' => throw new JobFailed($record),
            ($record['reason'] ?? '') === 'result_not_stored' => throw new ResultNotStored($record),
            default => $record['result'] ?? null,
        };
    }

    public function submitWorkflow(
        Step|Steps|iterable $steps,
        ?string $id = null,
        ?string $name = null,
        ?int $timeoutMs = null,
        ?int $retentionMs = null,
    ): string {
        $body = array_filter(
            ['id' => $id, 'name' => $name, 'timeout_ms' => $timeoutMs, 'retention_ms' => $retentionMs],
            static fn (mixed $value): bool => $value !== null,
        );
        $body['steps'] = (object) Steps::batch($steps)->byName();
        $submitted = $this->request('POST', '/workflows', Json::encode($body));
        foreach ($submitted['warnings'] ?? [] as $warning) {
            if (!isset(self::$warned[$warning]) && count(self::$warned) < self::MAX_WARNINGS) {
                self::$warned[$warning] = true;
                error_log("workflow {$submitted['id']}: $warning");
            }
        }
        return $submitted['id'];
    }

    public function getWorkflow(string $id): array
    {
        return $this->request('GET', self::workflowPath($id, ''));
    }

    public function waitWorkflow(string $id, int $timeoutMs = 60_000): array
    {
        $path = static fn (array $query): string => self::workflowPath($id, '/wait', $query);
        $status = $this->poll($path, ['succeeded', 'failed', 'cancelled'], $timeoutMs, "workflow $id");
        return $status['state'] === 'succeeded' ? $status : throw new WorkflowFailed($status);
    }

    public function workflowSteps(
        string $id,
        ?string $name = null,
        ?string $neededBy = null,
        ?string $state = null,
        ?string $process = null,
        ?string $type = null,
        bool $results = true,
        ?string $cursor = null,
    ): \Generator {
        $query = ['name' => $name, 'needed_by' => $neededBy, 'state' => $state, 'process' => $process, 'type' => $type];
        $query += ['results' => Json::encode($results), 'limit' => 1000];
        do {
            $page = $this->request('GET', self::workflowPath($id, '/steps', $query + ['cursor' => $cursor]));
            foreach ($page['steps'] as $step) {
                yield $step;
            }
        } while (($cursor = $page['next'] ?? null) !== null);
    }

    public function addSteps(string $id, string $parent, Step|Steps|iterable $steps): void
    {
        $body = ['parent' => $parent, 'steps' => (object) Steps::batch($steps)->byName()];
        $this->request('POST', self::workflowPath($id, '/steps'), Json::encode($body));
    }

    public function cancelWorkflow(string $id, bool $force = false): array
    {
        return $this->request('POST', self::workflowPath($id, '/cancel'), Json::encode(['force' => $force]));
    }

    public function retryWorkflow(string $id): array
    {
        return $this->request('POST', self::workflowPath($id, '/retry'));
    }

    public function createSchedule(Schedule $schedule): array
    {
        $body = ['name' => $schedule->name] + $schedule->jsonSerialize();
        return $this->request('POST', '/schedules', Json::encode($body));
    }

    public function saveSchedule(Schedule $schedule): array
    {
        return $this->request('PUT', self::schedulePath($schedule->name), Json::encode($schedule));
    }

    public function getSchedule(string $name): array
    {
        return $this->request('GET', self::schedulePath($name));
    }

    public function schedules(?string $process = null, ?string $type = null): \Generator
    {
        $query = ['process' => $process, 'type' => $type, 'limit' => 1000];
        do {
            $page = $this->request('GET', '/schedules?' . http_build_query($query, '', '&'));
            if (isset($page['error'])) { // the page lacks the run-time schedules
                throw new ApiError(502, ['detail' => $page['error']]);
            }
            foreach ($page['items'] as $status) {
                yield $status;
            }
            $query['cursor'] = $page['next_cursor'] ?? null;
        } while ($query['cursor'] !== null);
    }

    public function pauseSchedule(string $name): array
    {
        return $this->request('POST', self::schedulePath($name) . '/pause');
    }

    public function resumeSchedule(string $name): array
    {
        return $this->request('POST', self::schedulePath($name) . '/resume');
    }

    public function runSchedule(string $name): JobRef
    {
        return new JobRef($this->request('POST', self::schedulePath($name) . '/run')['job_id']);
    }

    public function deleteSchedule(string $name): void
    {
        $this->request('DELETE', self::schedulePath($name));
    }

    private function sendSignal(string $id, array $body): array
    {
        return $this->request('POST', self::workflowPath($id, '/signal'), Json::encode($body));
    }

    /**
     * Repeats a long poll until the reply has one of the states.
     *
     * @param callable(array<string, int>): string $path
     * @param list<string> $states
     * @return array<string, mixed>
     */
    private function poll(callable $path, array $states, int $timeoutMs, string $subject): array
    {
        $start = hrtime(true);
        $remainingMs = static fn (): int => $timeoutMs - (int) ((hrtime(true) - $start) / 1e6);
        while (true) {
            try {
                $reply = $this->request('GET', $path(['timeout_ms' => min(max($remainingMs(), 1), self::POLL_MS)]));
            } catch (ApiError $error) {
                if (!in_array($error->status, self::TRANSIENT, true) || $remainingMs() <= 0) {
                    throw $error;
                }
                usleep(250_000);
                continue;
            }
            if (in_array($reply['state'], $states, true)) {
                return $reply;
            }
            if ($remainingMs() <= 0) {
                throw new WaitTimeout("$subject is still {$reply['state']}");
            }
        }
    }

    /** @param array<string, string|int|null> $query */
    private static function workflowPath(string $id, string $action, array $query = []): string
    {
        return '/workflows/' . rawurlencode($id) . "$action?" . http_build_query($query, '', '&');
    }

    private static function schedulePath(string $name): string
    {
        if (trim($name, '.') === '') {
            throw new \InvalidArgumentException("\"$name\" is not the name of a schedule");
        }
        return '/schedules/' . rawurlencode($name);
    }

    /**
     * Passes the id in the query, because clients and proxies rewrite some in a path.
     *
     * @param array<string, int> $query
     */
    private static function path(JobRef $job, string $action, array $query = []): string
    {
        $query['process'] = $job->process;
        $query['id'] = $job->id;
        return "/jobs/-$action?" . http_build_query($query, '', '&');
    }

    /** @return array<string, mixed> */
    private function request(string $method, string $path, string $body = ''): array
    {
        [$status, $text] = $this->exchange($method, $path, $body);
        try {
            $reply = $status === 204 ? [] : (array) Json::decode($text);
        } catch (\JsonException) { // a proxy's error page
            throw new ApiError($status);
        }
        return $status < 300 ? $reply : throw new ApiError($status, $reply);
    }

    /** @return array{int, string} the response's status and body */
    private function exchange(string $method, string $path, string $body): array
    {
        $slow = $method === 'POST' && str_starts_with($path, '/workflows');
        $headers = ['Content-Type: application/json'];
        $token = $this->token !== '' ? $this->token : UserToken::for($this->url);
        if ($token !== '') {
            $headers[] = "Authorization: Bearer $token";
        }
        $context = stream_context_create(['http' => [
            'method' => $method,
            'header' => $headers,
            'content' => $body,
            'timeout' => $slow ? self::WORKFLOW_CHANGE_TIMEOUT_S : self::REQUEST_TIMEOUT_S,
            'follow_location' => 0,
            'ignore_errors' => true,
        ]]);
        $warning = null;
        set_error_handler(static function (int $level, string $message) use (&$warning): bool {
            $warning ??= $message;
            return true;
        });
        try {
            $stream = fopen("$this->url/api/v1$path", 'r', false, $context)
                ?: throw new ApiError(0, [
                    'detail' => "no response from $this->url: $warning",
                    // PHP reports the cause only as text.
                    'type' => preg_match('/Connection refused|getaddrinfo/', "$warning") ? ApiError::NOT_STORED : '',
                ]);
            $statusLine = stream_get_meta_data($stream)['wrapper_data'][0];
            return [(int) strstr($statusLine, ' '), (string) stream_get_contents($stream)];
        } finally {
            restore_error_handler();
        }
    }
}
