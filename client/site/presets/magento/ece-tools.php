<?php

// ece-tools removes a writable directory that is a link, and does not empty it. Here each mount is a link. PHP looks
// for a function in the caller's namespace first, so ece-tools gets this one.

declare(strict_types=1);

namespace Magento\MagentoCloud\Filesystem\Driver;

/** False for a mount. Of the links in a node's copy of the store, only the mounts have absolute targets. */
function is_link(string $path): bool
{
    $store = realpath((string) getenv('MAGENTO_CLOUD_APP_DIR')) . '/';
    return \is_link($path)
        && !(str_starts_with(realpath(dirname($path)) . '/', $store) && str_starts_with((string) readlink($path), '/'));
}
