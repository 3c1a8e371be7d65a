<?php

declare(strict_types=1);

namespace Shop;

/** The index of the products in OpenSearch, if the site has one. */
final class Search
{
    /** @param list<array<string, string>> $products */
    public static function index(array $products): bool
    {
        $url = (string) getenv('SEARCH_URL');
        if ($url === '') {
            return true;
        }
        $headers = ['Content-Type: application/json'];
        // Each of the three servers gets a copy. A template can be put any number of times.
        $text = ['type' => 'text', 'analyzer' => 'english'];
        $template = json_encode(['index_patterns' => ['shop'], 'template' => [
            'settings' => ['number_of_replicas' => 2],
            'mappings' => ['properties' => ['name' => $text, 'story' => $text]],
        ]], JSON_THROW_ON_ERROR);
        $lines = '';
        foreach ($products as $product) {
            $lines .= json_encode(['index' => ['_id' => $product['id']]], JSON_THROW_ON_ERROR) . "\n";
            $lines .= json_encode(['name' => $product['name'], 'story' => $product['story']], JSON_THROW_ON_ERROR);
            $lines .= "\n";
        }

        // Until the replicas of a new index are filled, one server has its only copy.
        $copied = "{$url}_cluster/health/shop?wait_for_events=languid&wait_for_no_initializing_shards=true&timeout=60s";
        return Http::send('PUT', "{$url}_index_template/shop", $headers, $template, 60) !== null
            && str_contains((string) Http::send('POST', "{$url}shop/_bulk?refresh", $headers, $lines, 60), ':false,')
            && Http::send('GET', $copied, $headers, '', 60) !== null;
    }

    /** @return ?list<int> the products, the best first; null without a search server that answers */
    public static function find(string $words): ?array
    {
        $url = (string) getenv('SEARCH_URL');
        $match = ['query' => $words, 'fields' => ['name^3', 'story'], 'fuzziness' => 'AUTO'];
        $query = json_encode(['query' => ['multi_match' => $match], '_source' => false], JSON_THROW_ON_ERROR);
        $headers = ['Content-Type: application/json'];
        $answer = $url === '' ? null : Http::send('POST', "{$url}shop/_search", $headers, $query, 1);
        if ($answer === null) {
            return null;
        }
        /** @var array{hits: array{hits: list<array{_id: string}>}} $found */
        $found = json_decode($answer, true, flags: JSON_THROW_ON_ERROR);
        return array_map(intval(...), array_column($found['hits']['hits'], '_id'));
    }
}
