<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/** What failed() and the catch callbacks get for a job that was cancelled. */
final class JobCancelled extends \RuntimeException
{
}
