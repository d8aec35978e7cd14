<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Illuminate\Console\Command;

/** Runs any command of the program consumer with the application's config, as in `artisan consumer stats`. */
final class OperatorCommand extends Command
{
    use ReportsSetupErrors;

    /** @var string */
    protected $signature = 'consumer
        {arguments?* : A command such as stats, with its options. "help" lists them}
        {--connection= : Name of the queue connection}';

    /** @var string */
    protected $description = 'Inspect and control the jobs of a consumer host';

    public function __construct()
    {
        parent::__construct();
        $this->ignoreValidationErrors();
    }

    /** It reads the raw arguments, because Symfony's parser stops at the first option that it does not know. */
    public function handle(HostProgram $host): never
    {
        $position = array_search('consumer', $_SERVER['argv'], true);
        if ($position === false) {
            throw new SetupError('This command replaces its process, so it runs only from the command line.');
        }
        $words = array_slice($_SERVER['argv'], $position + 1);
        $arguments = [];
        while (($word = array_shift($words)) !== null) {
            if ($word === '--connection' || $word === '--env') {
                array_shift($words);
            } elseif (!preg_match('/^--(connection|env)=/', $word)) {
                $arguments[] = $word;
            }
        }
        $connection = $this->input->getParameterOption('--connection')
            ?: $this->laravel->make('config')->get('queue.default');
        $host->replaceProcess($connection, [], $arguments);
    }
}
