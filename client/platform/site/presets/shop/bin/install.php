<?php

// Makes the shop's tables, products, pictures and search index, unless they exist.

declare(strict_types=1);

namespace Shop;

require __DIR__ . '/../src/bootstrap.php';

(new Installer(new Database('')))->run();
