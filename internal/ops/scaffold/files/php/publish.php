<?php

declare(strict_types=1);

use GoConsumer\Client;
use GoConsumer\NewJob;

require __DIR__ . '/goconsumer/autoload.php';

$client = new Client(getenv('CONSUMER_URL') ?: 'http://127.0.0.1:9090');
$job = $client->publish(new NewJob('order.close', ['id' => 7]));
echo 'closed order ', $client->wait($job)['closed'], "\n";
