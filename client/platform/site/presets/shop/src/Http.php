<?php

declare(strict_types=1);

namespace Shop;

/** Calls to other servers. curl sends them through the gateway's proxy, except those in `no_proxy`. */
final class Http
{
    /**
     * @param list<string> $headers
     * @return ?string the answer, or null if none came in time or it was an error
     */
    public static function send(string $method, string $url, array $headers, string $body, int $seconds): ?string
    {
        $curl = curl_init($url);
        if ($curl === false) {
            return null;
        }
        curl_setopt_array($curl, [
            CURLOPT_CUSTOMREQUEST => $method,
            CURLOPT_HTTPHEADER => $headers,
            CURLOPT_POSTFIELDS => $body,
            CURLOPT_TIMEOUT => $seconds,
            CURLOPT_RETURNTRANSFER => true,
            CURLOPT_FAILONERROR => true,
        ]);
        $answer = curl_exec($curl);
        if (!is_string($answer)) {
            error_log("$method $url has failed: " . curl_error($curl));
            return null;
        }
        return $answer;
    }
}
