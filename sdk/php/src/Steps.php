<?php

declare(strict_types=1);

namespace GoConsumer;

/** A chain or batch. first and last name the steps at its two ends. */
final class Steps
{
    /**
     * @param list<Step> $steps
     * @param list<string> $first
     * @param list<string> $last
     */
    private function __construct(
        public readonly array $steps,
        public readonly array $first,
        public readonly array $last,
    ) {
    }

    /**
     * Runs the parts side by side. An array of parts is a batch too.
     *
     * @param Step|self|iterable<Step|self> ...$parts
     */
    public static function batch(Step|self|iterable ...$parts): self
    {
        return self::group($parts);
    }

    /**
     * Runs the parts one after another. An empty part is passed over.
     *
     * @param Step|self|iterable<Step|self> ...$parts
     */
    public static function chain(Step|self|iterable ...$parts): self
    {
        $steps = $first = $last = [];
        foreach (array_map(self::group(...), $parts) as $part) {
            $heads = array_flip($part->first);
            foreach ($part->steps as $step) {
                $steps[] = isset($heads[$step->name]) ? $step->after($last) : $step;
            }
            [$first, $last] = [$first ?: $part->first, $part->last ?: $last];
        }
        return new self($steps, $first, $last);
    }

    /**
     * @internal Returns the steps by name. A name must not repeat, or be a key of $taken.
     *
     * @param array<mixed> $taken
     * @return array<Step>
     */
    public function byName(array $taken = []): array
    {
        $named = [];
        foreach ($this->steps as $step) {
            if (isset($named[$step->name]) || isset($taken[$step->name])) {
                throw new \InvalidArgumentException("two steps are named $step->name");
            }
            $named[$step->name] = $step;
        }
        return $named;
    }

    /** @param Step|self|iterable<mixed> $part */
    private static function group(Step|self|iterable $part): self
    {
        if (!is_iterable($part)) {
            return $part instanceof Step ? new self([$part], [$part->name], [$part->name]) : $part;
        }
        $steps = $first = $last = [];
        foreach ($part as $member) {
            $group = self::group($member);
            array_push($steps, ...$group->steps);
            array_push($first, ...$group->first);
            array_push($last, ...$group->last);
        }
        return new self($steps, $first, $last);
    }
}
