<?php

declare(strict_types=1);

namespace GoConsumer;

/**
 * Finds the token that a host makes for its OS user if none is configured.
 *
 * @internal
 */
final class UserToken
{
    /** The check of the form keeps a client from sending the content of some other file. */
    private const FORM = '/^[A-Z2-7]{26,64}$/';

    /**
     * Returns the token, or '' if there is none or the URL may be another machine's.
     * It is read for each request, because the host may start after the application.
     */
    public static function for(string $url): string
    {
        if (!self::isLoopback(strtolower((string) parse_url($url, PHP_URL_HOST)))) {
            return '';
        }
        // A missing file is no error here: the host's refusal says what to do.
        set_error_handler(static fn (): bool => true);
        try {
            $token = trim((string) file_get_contents(self::stateDirectory() . '/consumer/token'));
        } finally {
            restore_error_handler();
        }
        return preg_match(self::FORM, $token) ? $token : '';
    }

    private static function isLoopback(string $host): bool
    {
        $isIPv4Loopback = str_starts_with($host, '127.') && ip2long($host) !== false;
        return $isIPv4Loopback || $host === 'localhost' || $host === '[::1]';
    }

    private static function stateDirectory(): string
    {
        $chosen = (string) getenv('XDG_STATE_HOME');
        $isAbsolute = preg_match('~^(/|[A-Za-z]:[/\\\\])~', $chosen);
        return $isAbsolute ? $chosen : self::home() . '/.local/state';
    }

    private static function home(): string
    {
        $home = (string) getenv(PHP_OS_FAMILY === 'Windows' ? 'USERPROFILE' : 'HOME');
        if ($home === '' && function_exists('posix_getpwuid')) {
            $account = posix_getpwuid(posix_geteuid());
            return $account === false ? '' : $account['dir'];
        }
        return $home;
    }
}
