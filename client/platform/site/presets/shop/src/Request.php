<?php

declare(strict_types=1);

namespace Shop;

/** The request of a visitor. Each of its values is a text, which is empty if it is missing. */
final class Request
{
    /** @param list<string> $parts */
    private function __construct(public readonly bool $isPost, private readonly array $parts)
    {
    }

    public static function current(): self
    {
        $path = explode('?', self::text($_SERVER, 'REQUEST_URI'))[0];
        return new self(self::text($_SERVER, 'REQUEST_METHOD') === 'POST', explode('/', trim($path, '/')));
    }

    public function part(int $place): string
    {
        return $this->parts[$place] ?? '';
    }

    public function field(string $name): string
    {
        $text = trim(self::text($this->isPost ? $_POST : $_GET, $name));
        return preg_match('//u', $text) === 1 ? $text : '';
    }

    public function header(string $name): string
    {
        return self::text($_SERVER, 'HTTP_' . strtoupper(strtr($name, '-', '_')));
    }

    /** The file of an upload: null if none was chosen, and empty if it has not arrived whole. */
    public function upload(string $name): ?string
    {
        $upload = $_FILES[$name] ?? null;
        if (!is_array($upload) || $upload['error'] === UPLOAD_ERR_NO_FILE) {
            return null;
        }
        return self::text($upload, 'tmp_name');
    }

    /** @param array<array-key, mixed> $values */
    private static function text(array $values, string $name): string
    {
        return isset($values[$name]) && is_string($values[$name]) ? $values[$name] : '';
    }
}
