<?php

declare(strict_types=1);

namespace GoConsumer\Laravel;

/** @internal Finds the path under which a deploy will put the application's next release. */
final class Release
{
    /**
     * Returns the application's directory with its symbolic links, such as /srv/app/current. PHP knows only
     * their target.
     *
     * @param string $script as it was given to PHP
     * @param ?string $shellDirectory the variable PWD
     */
    public static function directory(string $basePath, string $script, ?string $shellDirectory): string
    {
        $isInLink = $shellDirectory !== null && $shellDirectory !== getcwd() && realpath($shellDirectory) === getcwd();
        if (str_starts_with($script, '/')) {
            $candidates = [dirname($script)];
        } elseif ($isInLink) {
            $candidates = [dirname($script) === '.' ? $shellDirectory : "$shellDirectory/" . dirname($script)];
        } else {
            // Supervisor and systemd enter a directory without setting PWD, and a shell that they start sets it to
            // the link's target. Deploy tools use these two layouts.
            $candidates = [dirname($basePath) . '/current', dirname($basePath, 2) . '/current'];
        }
        foreach ($candidates as $candidate) {
            if (realpath($candidate) === realpath($basePath)) {
                return $candidate;
            }
        }
        return $basePath;
    }
}
