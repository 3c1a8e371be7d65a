# Runs the init files that are shell scripts, with the options and the functions of MariaDB's entrypoint.
# It reads paths from its input, and answers each with the database for the next file. A zero byte ends both.
# shellcheck shell=bash disable=SC2119,SC2120
set -eo pipefail
shopt -s nullglob

mysql_log() { echo "${*:2}"; }
mysql_note() { echo "$*"; }
mysql_warn() { echo "$*"; }
mysql_error() { echo "$*"; exit 1; }

docker_exec_client() { mariadb --user=root ${MYSQL_DATABASE:+"--database=$MYSQL_DATABASE"} "$@"; }

docker_process_sql() {
    if [ "${1:-}" = --dont-use-mysql-root-password ]; then
        MYSQL_PWD='' docker_exec_client "${@:2}"
    else
        MYSQL_PWD=$MARIADB_ROOT_PASSWORD docker_exec_client "$@"
    fi
}
# shellcheck disable=SC2034
mysql=(docker_process_sql)

docker_sql_escape_string_literal() { printf '%s\n' "$1" | sed "s/[\\\\']/\\\\&/g"; }

# A script that is not executable is sourced, so later ones see its variables.
docker_process_init_files() {
    local init_file
    for init_file; do
        # shellcheck disable=SC1090
        case $init_file in
        *.sh) if [ -x "$init_file" ]; then "$init_file"; else BASH_ARGV0=$init_file && . "$init_file"; fi ;;
        *.sql) docker_process_sql <"$init_file" ;;
        *.sql.gz) gunzip -c "$init_file" | docker_process_sql ;;
        *.sql.xz) xzcat "$init_file" | docker_process_sql ;;
        *.sql.zst) zstd -dc "$init_file" | docker_process_sql ;;
        *) mysql_warn "$init_file is no SQL file, and is not loaded" ;;
        esac
    done
}

# The scripts get neither of the two pipes.
exec {from_plait}<&0 {to_plait}>&1 </dev/null >&2
while IFS= read -r -d '' -u "$from_plait" next_file; do
    docker_process_init_files "$next_file" {from_plait}<&- {to_plait}>&-
    printf '%s\0' "${MYSQL_DATABASE:-}" >&"$to_plait"
done
