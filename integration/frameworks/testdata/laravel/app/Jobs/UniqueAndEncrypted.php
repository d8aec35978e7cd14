<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use Illuminate\Contracts\Queue\ShouldBeUnique;

final class UniqueAndEncrypted extends Scripted implements ShouldBeUnique, ShouldBeEncrypted
{
}
