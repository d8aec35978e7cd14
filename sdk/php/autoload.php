<?php

declare(strict_types=1);

// Loads the library in projects without Composer.
spl_autoload_register(static function (string $class): void {
    if (!preg_match('/^GoConsumer((?:\\\\\w+)+)$/D', $class, $match)) {
        return;
    }
    $file = __DIR__ . '/src' . strtr($match[1], '\\', '/') . '.php';
    if (is_file($file)) {
        require $file;
    }
});
