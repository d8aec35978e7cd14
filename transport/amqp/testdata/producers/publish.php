<?php

// Publishes one job per header type and prints the ids: publish.php CLIENT URL QUEUE.

declare(strict_types=1);

use PhpAmqpLib\Connection\AMQPStreamConnection;
use PhpAmqpLib\Message\AMQPMessage;
use PhpAmqpLib\Wire\AMQPTable;

const VALUES = [
    'text' => 'héllo',
    'bool' => true,
    'int' => -7,
    'long' => 1798151019027,
    'negative' => -1798151019027,
    'float' => 1.5,
    'null' => null,
    'array' => [1798151019027, 'a'],
    'table' => ['ts' => 1798151019027],
];

function envelope(string $id): string
{
    echo $id, "\n";
    return json_encode(['jobId' => $id, 'jobType' => 't', 'payload' => []], JSON_THROW_ON_ERROR);
}

function withLibrary(string $host, int $port, string $vhost, string $queue): void
{
    require_once '/usr/share/php/PhpAmqpLib/autoload.php';
    $connection = new AMQPStreamConnection($host, $port, 'guest', 'guest', $vhost, read_write_timeout: 60);
    $channel = $connection->channel();
    $channel->confirm_select();
    $typed = array_map(fn (mixed $value): array => [$value, null], VALUES) + [
        'time' => [new DateTime('@1798151019'), null],
        'decimal' => [new PhpAmqpLib\Wire\AMQPDecimal(314, 2), null],
        'bytes' => ["\x00\xff", AMQPTable::T_BYTES],
        'int8' => [-7, AMQPTable::T_INT_SHORTSHORT],
        'int16' => [-7, AMQPTable::T_INT_SHORT],
    ];
    foreach ($typed as $name => [$value, $type]) {
        $headers = new AMQPTable();
        $headers->set('value', $value, $type);
        $channel->basic_publish(new AMQPMessage(envelope($name), ['application_headers' => $headers]), '', $queue);
    }
    $channel->wait_for_pending_acks();
    $connection->close();
}

function withExtension(string $host, int $port, string $vhost, string $queue): void
{
    $connection = new AMQPConnection(['host' => $host, 'port' => $port, 'vhost' => $vhost]);
    $connection->connect();
    $channel = new AMQPChannel($connection);
    $channel->startTransaction();
    $exchange = new AMQPExchange($channel);
    $values = VALUES + ['time' => new AMQPTimestamp(1798151019), 'decimal' => new AMQPDecimal(2, 314)];
    foreach ($values as $name => $value) {
        $exchange->publish(envelope($name), $queue, AMQP_NOPARAM, ['headers' => ['value' => $value]]);
    }
    $channel->commitTransaction();
}

[, $client, $url, $queue] = $argv;
$publish = $client === 'php-amqplib' ? withLibrary(...) : withExtension(...);
$vhost = substr((string) parse_url($url, PHP_URL_PATH), 1);
$publish((string) parse_url($url, PHP_URL_HOST), (int) parse_url($url, PHP_URL_PORT), $vhost, $queue);
