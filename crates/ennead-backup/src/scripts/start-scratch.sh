# shellcheck shell=sh
# pgBackRest fetches WAL ahead, with several processes. PostgreSQL empties this directory at each start.
spool=$2/base/pgsql_tmp/pgsql_tmp.wal
export PGBACKREST_ARCHIVE_ASYNC=y PGBACKREST_ARCHIVE_GET_QUEUE_MAX=256MiB PGBACKREST_SPOOL_PATH="$spool" PGBACKREST_LOCK_PATH="$spool"
# PostgreSQL takes a timeout for the end of the WAL, and the default is a minute.
export PGBACKREST_ARCHIVE_TIMEOUT=900
exec "$1/pg_ctl" -D "$2" -l "$2/restore.log" -s -w -t 604800 start -o "-c listen_addresses='' \
-c unix_socket_directories='$2' -c hba_file='$2/pg_hba.conf' -c ident_file='$2/pg_ident.conf' \
-c hot_standby=off -c archive_mode=on -c archive_command='' -c ssl=off \
-c max_logical_replication_workers=0 -c synchronous_standby_names='' -c shared_buffers=128MB -c wal_keep_size=256MB \
-c max_worker_processes=0 -c autovacuum=off -c logging_collector=off -c log_destination=stderr $3"
