# shellcheck shell=sh
# client.sh ACCOUNT [OPTION OF SYSTEMD-RUN]... -- COMMAND...
account=$1; shift
exists() { id "$account" > /dev/null 2>&1; }
exists || useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin "$account" || exists
# PostgreSQL knows the account by its name, so it cannot be a dynamic one. Without a description, the journal gets the arguments.
# The memory limit is generous, because clients hold whole rows and results.
exec systemd-run --quiet --pty --pipe --wait --collect --background= --expand-environment=no --description='A database client' \
    --uid "$account" --setenv LANG=C.UTF-8 --setenv PSQL_HISTORY=/dev/null --property ProtectSystem=strict --property ProtectHome=true \
    --property PrivateNetwork=true --property PrivateTmp=true --property PrivateIPC=true --property NoNewPrivileges=true \
    --property MemoryMax=25% --property TasksMax=64 "$@"
