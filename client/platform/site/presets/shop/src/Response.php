<?php

declare(strict_types=1);

namespace Shop;

/** An answer. It is private unless it has tags. */
final class Response
{
    /** @param array<string, string> $headers */
    private function __construct(private int $status, private string $body, private array $headers = [])
    {
    }

    public static function page(string $title, string $main, int $status = 200): self
    {
        return new self($status, Html::page($title, $main));
    }

    public static function redirect(string $path): self
    {
        return new self(303, '', ['Location' => $path]);
    }

    public static function problem(int $status, string $title, string $advice): self
    {
        return self::page($title, '<h1>' . Html::text($title) . '</h1><p>' . Html::text($advice) . '</p>', $status);
    }

    public static function notFound(): self
    {
        return self::problem(404, 'This page does not exist', 'Try the search, or begin again at the top.');
    }

    public function with(string $name, string $value): self
    {
        return new self($this->status, $this->body, [$name => $value] + $this->headers);
    }

    /** Lets the CDN keep the page for half a minute, or until one of these tags is purged. */
    public function tagged(string $tags): self
    {
        return $this->with('Cache-Control', 'public, s-maxage=30')->with('Surrogate-Key', $tags);
    }

    public function send(): void
    {
        http_response_code($this->status);
        $policy = "default-src 'self'; frame-ancestors 'none'";
        $usual = ['Cache-Control' => 'private, no-store', 'Content-Security-Policy' => $policy];
        foreach ($this->headers + $usual as $name => $value) {
            header("$name: $value");
        }
        echo $this->body;
    }
}
