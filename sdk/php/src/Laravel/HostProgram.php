<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use GoConsumer\Binary;
use GoConsumer\Json;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Support\Env;
use Symfony\Component\Process\ExecutableFinder;
use Symfony\Component\Process\PhpExecutableFinder;
use Symfony\Component\Process\Process;

/** @internal Runs the program consumer with the config that consumer:config derives. */
final class HostProgram
{
    private readonly string $directory;

    public function __construct(private readonly Application $app)
    {
        $this->directory = Release::directory($app->basePath(), $_SERVER['argv'][0] ?? '', getenv('PWD') ?: null);
    }

    /** @throws SetupError */
    public function connection(string $name): HostedQueue
    {
        $driver = $this->setting($name, 'driver');
        if (!$this->hosts($name)) {
            throw new SetupError(
                "The queue connection $name " . ($driver === null ? 'does not exist' : "has the driver $driver")
                . '. Set QUEUE_CONNECTION to consumer-redis or consumer-postgres.',
            );
        }
        return $this->app->make('queue')->connection($name);
    }

    public function hosts(string $connection): bool
    {
        return in_array($this->setting($connection, 'driver'), ['consumer-redis', 'consumer-postgres'], true);
    }

    /**
     * Returns the command line of an artisan command in whichever release is current when it starts.
     *
     * @param list<string> $arguments
     * @return list<string>
     */
    public function artisan(array $arguments): array
    {
        $environment = preg_grep('/^--env=/', $this->normalizedArguments());
        // In a web request, PHP_BINARY is the server.
        $php = PHP_SAPI === 'cli' ? PHP_BINARY : ((new PhpExecutableFinder())->find(false) ?: 'php');
        return [$php, ...self::phpOptions(), "$this->directory/artisan", ...$arguments, ...$environment];
    }

    /**
     * Replaces this process with the program, which then gets its signals.
     *
     * @param list<string> $configOptions of consumer:config
     * @param list<string> $arguments
     * @throws SetupError
     */
    public function replaceProcess(string $connection, array $configOptions, array $arguments): never
    {
        if (!function_exists('pcntl_exec')) {
            throw new SetupError('This command needs the PHP extension pcntl.');
        }
        $command = $this->command($connection, $configOptions, $arguments);
        Binary::warnIfOlder($command[0]);
        $this->disconnect();
        chdir($this->directory);
        @pcntl_exec($command[0], array_slice($command, 1), ['PWD' => $this->directory] + self::outerEnvironment());
        throw new SetupError("$command[0] does not start: " . pcntl_strerror(pcntl_get_last_error()));
    }

    /**
     * Runs a command for the process of a queue, and waits for it.
     *
     * @param list<string> $arguments
     * @throws SetupError
     */
    public function runFor(string $connection, string $queue, array $arguments): void
    {
        $arguments[] = '--process=' . HostConfig::processOf($queue);
        $command = $this->command($connection, ["--include=$queue"], $arguments);
        $process = new Process($command, $this->directory, timeout: null);
        $exitCode = $process->run();
        if ($exitCode !== 0) {
            throw new SetupError(trim($process->getErrorOutput()));
        }
    }

    public function emptyQueue(string $connection, string $queue): void
    {
        $this->runFor($connection, $queue, ['empty', '--yes']);
    }

    /**
     * @param list<string> $configOptions
     * @param list<string> $arguments
     * @return non-empty-list<string>
     */
    private function command(string $connection, array $configOptions, array $arguments): array
    {
        // This reports a wrong setting without a second process.
        $this->connection($connection)->hostConfig();
        $binary = $this->setting($connection, 'binary') ?? (new ExecutableFinder())->find('consumer')
            ?? throw new SetupError(
                "The program consumer is not in PATH. Install it, or set 'binary' for $connection in config/queue.php.",
            );
        $printConfig = $this->artisan(['consumer:config', $connection, ...$configOptions]);
        return [$binary, '--app-config=' . json_encode($printConfig, Json::FLAGS), ...$arguments];
    }

    private function setting(string $connection, string $key): mixed
    {
        return $this->app->make('config')->get('queue.connections')[$connection][$key] ?? null;
    }

    /** The host would inherit the sockets that the application has opened while it loaded. */
    private function disconnect(): void
    {
        foreach ($this->app->resolved('db') ? $this->app->make('db')->getConnections() : [] as $connection) {
            $connection->disconnect();
        }
        foreach ($this->app->resolved('redis') ? $this->app->make('redis')->connections() ?? [] : [] as $connection) {
            $connection->disconnect();
        }
    }

    /**
     * Returns the environment that this process was started with. A variable that Laravel has loaded from .env
     * would override the .env of every later release.
     *
     * @return array<string, string>
     */
    private static function outerEnvironment(): array
    {
        foreach (array_keys(getenv()) as $name) {
            // The repository clears only the variables that it has set.
            Env::getRepository()->clear((string) $name);
        }
        return array_diff_key(getenv(), array_flip(['SHELL_VERBOSITY', 'LINES', 'COLUMNS']));
    }

    /**
     * Returns this process's arguments, with "--env NAME" as one.
     *
     * @return list<string>
     */
    private function normalizedArguments(): array
    {
        return explode("\0", str_replace("\0--env\0", "\0--env=", implode("\0", $_SERVER['argv'] ?? [])));
    }

    /**
     * Returns options such as -d memory_limit=1G, which only Linux tells.
     *
     * @return list<string>
     */
    private static function phpOptions(): array
    {
        $words = explode("\0", (string) @file_get_contents('/proc/self/cmdline'));
        $script = array_search($_SERVER['argv'][0] ?? null, $words, true);
        $options = $script ? array_slice($words, 1, $script - 1) : [];
        return array_values(array_diff($options, ['-f']));
    }
}
