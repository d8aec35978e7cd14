<?php

declare(strict_types=1);

namespace GoConsumer;

/** The awaited job or workflow has not finished in time. It is not cancelled. */
final class WaitTimeout extends \RuntimeException
{
}
