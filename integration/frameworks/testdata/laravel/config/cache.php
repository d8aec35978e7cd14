<?php

declare(strict_types=1);

return [
    'default' => env('REDIS_URL') ? 'redis' : 'file',
    'stores' => [
        'redis' => ['driver' => 'redis'],
        'file' => ['driver' => 'file', 'path' => storage_path('framework/cache')],
    ],
    'prefix' => 'cache',
];
