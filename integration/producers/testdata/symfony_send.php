<?php

// Sends one Symfony Messenger message per line of stdin, as JSON: symfony_send.php URL QUEUE.
//
// A line is {"class": "OrderPlaced" or "SendEmail", "arguments": {...}}, with optional "delay"
// in milliseconds and "routing_key". Messenger declares the queue and an exchange of the same
// name, which is a fanout unless the URL's query says otherwise.

declare(strict_types=1);

namespace App\Message;

use Symfony\Component\Messenger\Bridge\Amqp\Transport\AmqpStamp;
use Symfony\Component\Messenger\Bridge\Amqp\Transport\AmqpTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Transport\Serialization\Serializer;

require_once 'Symfony/Component/Messenger/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/Amqp/autoload.php';
require_once 'Symfony/Component/PropertyAccess/autoload.php';
require_once 'Symfony/Component/Serializer/autoload.php';

final class OrderPlaced
{
    /** @param array<string, mixed> $details */
    public function __construct(public int $orderId, public array $details = [])
    {
    }
}

final class SendEmail
{
    public function __construct(public string $to, public string $subject = '')
    {
    }
}

function envelope(string $line): Envelope
{
    $request = json_decode($line, true, flags: JSON_THROW_ON_ERROR);
    $class = __NAMESPACE__ . '\\' . $request['class'];
    $stamps = [new BusNameStamp('messenger.bus.default')]; // as the framework's bus adds it
    if (isset($request['delay'])) {
        $stamps[] = new DelayStamp($request['delay']);
    }
    if (isset($request['routing_key'])) {
        $stamps[] = new AmqpStamp($request['routing_key']);
    }
    return new Envelope(new $class(...$request['arguments']), $stamps);
}

[, $url, $queue] = $argv;
$options = ['exchange' => ['name' => $queue], 'queues' => [$queue => []], 'confirm_timeout' => 60];
$transport = (new AmqpTransportFactory())->createTransport($url, $options, Serializer::create());
foreach (file('php://stdin', FILE_IGNORE_NEW_LINES | FILE_SKIP_EMPTY_LINES) as $line) {
    $transport->send(envelope($line));
}
