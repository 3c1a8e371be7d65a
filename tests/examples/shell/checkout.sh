#!/bin/sh
# Places one order, and retries its transaction after an error. It gets its variables from `plait sweep`.

place() {
    mariadb --host=127.0.0.1 --port="${PLAIT_SQL#*:}" --user="$DB_USER" --password="$DB_PASS" "$DB_NAME" --execute="
        BEGIN;
        INSERT INTO orders (buyer) VALUES ('$PLAIT_ORDER');
        UPDATE stock SET qty = qty - 1 WHERE id = 1;
        COMMIT"
}

place || place
