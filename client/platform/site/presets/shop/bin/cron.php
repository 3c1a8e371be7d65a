<?php

// The shop's cron job: it finishes the orders that a failure has interrupted, and writes the confirmations.

declare(strict_types=1);

namespace Shop;

require __DIR__ . '/../src/bootstrap.php';

$database = new Database('');
// The job can begin before the installation has ended.
if ($database->rows("SHOW TABLES LIKE 'shop_orders'") !== []) {
    (new Orders($database))->catchUp();
}
