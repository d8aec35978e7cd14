<?php

declare(strict_types=1);

namespace GoConsumer;

/** Ends a run whose checkpoint is saved. The job continues at once in another run, without using an attempt. */
final class Yielded extends Outcome
{
}
