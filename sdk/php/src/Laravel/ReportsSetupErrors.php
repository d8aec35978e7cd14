<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;

/** @internal Makes a command print a SetupError as one line, without a stack trace. */
trait ReportsSetupErrors
{
    protected function execute(InputInterface $input, OutputInterface $output): int
    {
        try {
            return parent::execute($input, $output);
        } catch (SetupError $error) {
            $this->output->getErrorStyle()->writeln($error->getMessage(), OutputInterface::OUTPUT_RAW);
            return 2;
        }
    }
}
