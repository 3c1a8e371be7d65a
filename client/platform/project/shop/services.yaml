# On Staging and Production, a change of this file needs confirmation.
mysql:
    type: mariadb:10.11
redis:
    type: redis:7.0
