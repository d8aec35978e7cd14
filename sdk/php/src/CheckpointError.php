<?php

declare(strict_types=1);

namespace GoConsumer;

/** A checkpoint was refused, for example for its size, or by a host that keeps none. */
final class CheckpointError extends \RuntimeException
{
}
