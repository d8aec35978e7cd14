<?php

declare(strict_types=1);

// Debian has no package of Sentry's SDK. These are the functions of it that the library calls.

namespace Sentry;

function withScope(callable $callback): void
{
    $GLOBALS['sentryScope'] = new class {
        /** @var array<string, mixed> */
        public array $values = [];

        public function setTag(string $key, string $value): void
        {
            $this->values[$key] = $value;
        }

        /** @param array<string, mixed> $value */
        public function setContext(string $name, array $value): void
        {
            $this->values[$name] = $value;
        }
    };
    $callback($GLOBALS['sentryScope']);
}

function captureException(\Throwable $error): void
{
    $event = json_encode([$error::class, $GLOBALS['sentryScope']->values]);
    file_put_contents(__DIR__ . '/sentry-events', "$event\n", FILE_APPEND);
}
