<?php

declare(strict_types=1);

// Uses the client's methods for schedules and rescheduling, and prints a line for each outcome.

use GoConsumer\{ApiError, Client, NewJob, ResultNotStored, Schedule};

require __DIR__ . '/vendor/autoload.php';

$client = new Client($argv[1], $argv[2]);
$show = static function (string $label, callable $call): void {
    try {
        $outcome = json_encode($call());
    } catch (ApiError $error) {
        $outcome = $error->status;
    } catch (ResultNotStored $error) {
        $outcome = $error->getMessage();
    }
    echo "$label: $outcome\n";
};

$yearly = new Schedule('report', 'echo', ['n' => 1], cron: '@yearly', timezone: 'Europe/Berlin', meta: ['a' => 1]);
$show('create', fn (): string => $client->createSchedule($yearly)['timezone']);
$show('create again', fn (): array => $client->createSchedule($yearly));
$show('pause', fn (): bool => $client->pauseSchedule('report')['paused']);
$show('save', fn (): array => $client->saveSchedule(new Schedule('report', 'echo', [2], every: '30d'))['payload']);
$show('get', fn (): bool => $client->getSchedule('report')['paused']);
$show('resume', fn (): bool => $client->resumeSchedule('report')['paused']);
$show('list', fn (): array => array_column([...$client->schedules(type: 'echo')], 'name'));
$show('list others', fn (): array => [...$client->schedules(type: 'other')]);
$show('run', fn (): array => $client->wait($client->runSchedule('report')));
$client->deleteSchedule('report');
$show('deleted', fn (): array => $client->getSchedule('report'));

$job = $client->publish(new NewJob('echo', ['moved'], delayMs: 3_600_000));
$client->reschedule($job, new DateTime('2099-01-02T12:00:00Z'));
$show('later', fn (): string => substr($client->get($job)['run_at'], 0, 10));
$show('no time', fn (): mixed => $client->reschedule($job));
$client->reschedule($job, delayMs: 0);
$show('now', fn (): array => $client->wait($job));

$items = static function (): Generator {
    yield from [1, 2, 3];
    yield from [4, 5];
};
$show('generator', fn (): array => $client->wait($client->publish(new NewJob('echo', $items()))));

$large = $client->publish(new NewJob('echo', [str_repeat('x', 70_000)], id: 'big'));
$show('large', fn (): mixed => $client->wait($large));
