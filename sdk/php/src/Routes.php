<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal Finds the handler of a job type. */
final class Routes
{
    /** @var array<string, callable> by type or pattern */
    public array $handlers = [];
    /** @var array<string, true> the types and patterns of bulk handlers */
    public array $bulk = [];
    /** @var array<string, string> regular expressions by pattern, longest text before the first * first */
    private array $patterns = [];

    public function add(string $pattern, callable $handler, bool $bulk): void
    {
        if (isset($this->handlers[$pattern])) {
            throw new \InvalidArgumentException("$pattern already has a handler");
        }
        $this->handlers[$pattern] = $handler;
        if ($bulk) {
            $this->bulk[$pattern] = true;
        }
        if (str_contains($pattern, '*')) {
            $this->patterns[$pattern] = '/^' . str_replace('\*', '.*', preg_quote($pattern, '/')) . '$/sD';
            uksort($this->patterns, static fn (string $a, string $b): int => strpos($b, '*') <=> strpos($a, '*'));
        }
    }

    /** Returns the key in $handlers for a job type, or null if there is none. */
    public function find(string $type): ?string
    {
        if (isset($this->handlers[$type])) {
            return $type;
        }
        foreach ($this->patterns as $pattern => $regexp) {
            if (\preg_match($regexp, $type)) {
                return $pattern;
            }
        }
        return null;
    }
}
