<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Checks the program consumer. */
final class Binary
{
    private const RELEASE = '/^consumer v?(\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.?\d+)?) /';

    public static function libraryVersion(): string
    {
        return json_decode(file_get_contents(__DIR__ . '/../composer.json'))->version;
    }

    /** A newer program keeps all that this library needs. A build from source has no release number. */
    public static function warnIfOlder(string $path): void
    {
        $own = self::libraryVersion();
        $process = @proc_open([$path, 'version'], [1 => ['pipe', 'w']], $pipes);
        if ($process === false) {
            return;
        }
        $hasNumber = preg_match(self::RELEASE, stream_get_contents($pipes[1]), $found);
        proc_close($process);
        if ($hasNumber && version_compare($found[1], $own, '<')) {
            fwrite(STDERR, "warning: $path has version $found[1], but this library needs $own or later\n");
        }
    }
}
