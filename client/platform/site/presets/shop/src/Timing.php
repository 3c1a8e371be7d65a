<?php

declare(strict_types=1);

namespace Shop;

/** Measures a request's use of each service, for the header `Server-Timing`. */
final class Timing
{
    /** @var list<string> */
    private static array $entries = [];

    /**
     * @template T
     * @param callable(): T $work
     * @return T
     */
    public static function of(string $service, string $description, callable $work): mixed
    {
        $start = self::now();
        try {
            return $work();
        } finally {
            self::$entries[] = self::entry($service, $start) . ";desc=\"$description\"";
        }
    }

    /** The first entry, `web`, is the whole request. */
    public static function header(): string
    {
        return implode(', ', [self::entry('web', 0), ...self::$entries]);
    }

    private static function entry(string $name, float $start): string
    {
        return sprintf('%s;start=%.1F;dur=%.1F', $name, $start, self::now() - $start);
    }

    /** The milliseconds since PHP got the request. */
    private static function now(): float
    {
        return (microtime(true) - (float) $_SERVER['REQUEST_TIME_FLOAT']) * 1000;
    }
}
