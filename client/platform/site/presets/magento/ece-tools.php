<?php

// Plait's mounts are links. If ece-tools finds a link there, it removes the link instead of emptying the directory.
// This function hides those links from it: PHP looks for a function in the caller's namespace first.

declare(strict_types=1);

namespace Magento\MagentoCloud\Filesystem\Driver;

/** False for a mount. Of the links in a node's copy of the store, only the mounts have absolute targets. */
function is_link(string $path): bool
{
    $store = realpath((string) getenv('MAGENTO_CLOUD_APP_DIR')) . '/';
    return \is_link($path)
        && !(str_starts_with(realpath(dirname($path)) . '/', $store) && str_starts_with((string) readlink($path), '/'));
}
