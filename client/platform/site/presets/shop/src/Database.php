<?php

declare(strict_types=1);

namespace Shop;

use PDO;

/** The connection to this node's SQL server. It opens at the first statement. */
final class Database
{
    private ?PDO $connection = null;
    private string $comment = '';

    /** With the header `traceparent` of its request, each statement becomes a span of that trace. */
    public function __construct(string $traceparent)
    {
        if (preg_match('/^00-[0-9a-f]{32}-[0-9a-f]{16}-01$/D', $traceparent) === 1) {
            $this->comment = " /*traceparent='$traceparent'*/";
        }
    }

    /**
     * @param list<string|int> $values
     * @return list<array<string, string>> NULL becomes an empty text
     */
    public function rows(string $statement, array $values = []): array
    {
        $this->connection ??= new PDO(
            sprintf('mysql:host=%s;port=%s;charset=utf8mb4', (string) getenv('DB_HOST'), (string) getenv('DB_PORT'))
                . ';dbname=' . str_replace(';', ';;', (string) getenv('DB_NAME')),
            (string) getenv('DB_USER'),
            (string) getenv('DB_PASS'),
            [PDO::ATTR_STRINGIFY_FETCHES => true, PDO::ATTR_ORACLE_NULLS => PDO::NULL_TO_STRING],
        );
        $query = $this->connection->prepare($statement . $this->comment);
        $query->execute($values);
        /** @var list<array<string, string>> */
        return $query->columnCount() > 0 ? $query->fetchAll(PDO::FETCH_ASSOC) : [];
    }
}
