# shellcheck shell=bash
# Runs the application on a bare PostgreSQL, on a node that has nothing else to do.
set -euo pipefail
bin=$(echo /usr/lib/postgresql/*/bin)
install -d -o postgres /srv/bare
cd /srv/bare
runuser -u postgres -- "$bin/initdb" --auth trust --no-sync . > /dev/null
systemd-run -q --unit bare-database --uid postgres --service-type notify "$bin/postgres" -D /srv/bare -c port=5433
export DATABASE_URL='postgresql://postgres@127.0.0.1:5433/postgres?sslmode=disable' PORT=8080
/root/visits migrate
systemd-run -q --unit bare-application -E DATABASE_URL -E PORT /root/visits
curl -s --retry 20 --retry-connrefused --retry-delay 1 -o /dev/null http://127.0.0.1:8080/visits
