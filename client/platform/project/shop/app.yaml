# The application: how it is built, deployed and served.
name: shop
type: php:8.2

build:
    flavor: none

# The services of .magento/services.yaml that it uses.
relationships:
    database: "mysql:mysql"
    redis: "redis:redis"

# These directories are writable, and the same on all nodes. The rest is read-only.
mounts:
    "var": "shared:files/var"
    "app/etc": "shared:files/etc"
    "pub/media": "shared:files/media"
    "pub/static": "shared:files/static"

web:
    locations:
        "/":
            root: "pub"
            passthru: "/index.php"
        "/media":
            root: "pub/media"
            scripts: false
            expires: 1m
        "/static":
            root: "pub/static"
            scripts: false
            expires: 1m

hooks:
    # It runs once for each commit, without services.
    build: |
        set -e
        for file in bin/*.php pub/*.php src/*.php; do php -l "$file"; done
    # It runs on one node, while requests wait.
    deploy: |
        php bin/install.php

crons:
    orders:
        spec: "* * * * *"
        cmd: "php bin/cron.php"
