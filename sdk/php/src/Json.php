<?php

declare(strict_types=1);

namespace GoConsumer;

/** @internal JSON encoding for the values that applications commonly use. */
final class Json
{
    private const MAX_DEPTH = 512;
    /** A bulk call wraps its jobs in two levels. */
    public const DECODE_DEPTH = self::MAX_DEPTH + 2;
    public const FLAGS = JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION | JSON_UNESCAPED_UNICODE
        | JSON_UNESCAPED_SLASHES;

    /** Objects become arrays, and integers beyond PHP_INT_MAX become strings. */
    public static function decode(string $text): mixed
    {
        return \json_decode($text, true, self::DECODE_DEPTH, \JSON_THROW_ON_ERROR | \JSON_BIGINT_AS_STRING);
    }

    /** Throws for NAN, INF and invalid UTF-8. */
    public static function encode(mixed $value): string
    {
        return json_encode(self::convert($value, false), self::FLAGS);
    }

    /** Prepares a value for json_encode. If lenient, NAN and INF become null. */
    public static function convert(mixed $value, bool $lenient = true, int $depth = 0): mixed
    {
        if ($depth++ > self::MAX_DEPTH) {
            throw new \JsonException('the value is circular or nested too deeply');
        }
        if (\is_array($value)) {
            $copy = [];
            foreach ($value as $key => $item) {
                $copy[$key] = \is_string($item) || \is_int($item) ? $item : self::convert($item, $lenient, $depth);
            }
            return $copy;
        }
        return match (true) {
            \is_float($value) => $lenient && !is_finite($value) ? null : $value,
            $value instanceof \JsonSerializable => self::convert($value->jsonSerialize(), $lenient, $depth),
            $value instanceof \DateTimeInterface => $value->format(DATE_RFC3339_EXTENDED),
            $value instanceof \Traversable => self::convert(self::collect($value), $lenient, $depth),
            $value instanceof \UnitEnum, !\is_object($value) => $value,
            default => (object) self::convert(get_object_vars($value), $lenient, $depth),
        };
    }

    /**
     * Reads all items. The keys that PHP numbers by itself repeat after `yield from`, and give a list.
     * If other keys repeat, the items are still read, and the returned object throws when it is encoded.
     *
     * @param \Traversable<mixed> $items
     * @return array<mixed>|\JsonSerializable
     */
    public static function collect(\Traversable $items): array|\JsonSerializable
    {
        $list = $byKey = [];
        $numbered = true;
        foreach ($items as $key => $item) {
            $numbered = $numbered && \is_int($key) && $key >= 0 && $key <= \count($byKey);
            $list[] = $item;
            if (\is_int($key) || \is_string($key)) {
                $byKey[$key] = $item;
            }
        }
        if ($numbered) {
            return $list;
        }
        return \count($byKey) === \count($list) ? $byKey : new class implements \JsonSerializable {
            public function jsonSerialize(): never
            {
                throw new \JsonException('an iterator has a repeated key, or one that is not a string or an integer');
            }
        };
    }
}
