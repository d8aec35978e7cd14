<?php

declare(strict_types=1);

namespace App\Jobs;

final class PostEntry extends Scripted
{
    /** @return array<string, string> */
    public function consumerKeys(): array
    {
        return ['account' => $this->subject];
    }
}
