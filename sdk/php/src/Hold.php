<?php

declare(strict_types=1);

namespace GoConsumer;

/** Defer for a service that has asked for a pause. A circuit breaker holds all jobs of the key for the delay. */
class Hold extends Defer
{
}
