<?php

declare(strict_types=1);

namespace GoConsumer;

/** A checkpoint was refused, for example for its size. */
final class CheckpointError extends \RuntimeException
{
}
