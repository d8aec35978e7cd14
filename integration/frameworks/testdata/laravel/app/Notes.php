<?php

declare(strict_types=1);

namespace App;

use Illuminate\Support\Facades\DB;

/** Tells the test what has happened. */
final class Notes
{
    public static function add(string $subject, string $note): bool
    {
        return DB::table('notes')->insert(['subject' => $subject, 'note' => $note]);
    }

    public static function has(string $subject): bool
    {
        return DB::table('notes')->where('subject', $subject)->exists();
    }
}
