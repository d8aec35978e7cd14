<?php

declare(strict_types=1);

require __DIR__ . '/../vendor/autoload.php';

$app = require __DIR__ . '/../bootstrap/app.php';
$kernel = $app->make(Illuminate\Contracts\Http\Kernel::class);
$request = Illuminate\Http\Request::capture();
$request->headers->set('Accept', 'application/json');
$response = $kernel->handle($request)->send();
$kernel->terminate($request, $response);
