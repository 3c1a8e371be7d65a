<?php

declare(strict_types=1);

namespace Shop;

/** Tells each point of the CDN which pages have changed. */
final class Cdn
{
    public static function purge(string $tags): void
    {
        $headers = ["Surrogate-Key: $tags", 'Fastly-Key: ' . (string) getenv('SITE_PASSWORD')];
        foreach (array_filter(explode(',', (string) getenv('CDN_URLS'))) as $url) {
            Http::send('PURGE', $url, $headers, '', 2);
        }
    }
}
