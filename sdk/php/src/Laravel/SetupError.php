<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/** A setting or an option keeps a command from running. The message says what to change. */
final class SetupError extends \RuntimeException
{
}
