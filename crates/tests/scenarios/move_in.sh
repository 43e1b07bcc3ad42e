# shellcheck shell=sh
# Starts a stock PostgreSQL with what ordinary databases have.
set -eu
# The firewall must not drift, so the source borrows a port that is open to the database nodes, at another address.
ip address add 192.0.2.9/32 dev lo
for hook in prerouting output; do
    nft "add table ip source; add chain ip source $hook { type nat hook $hook priority -100; }
        add rule ip source $hook ip daddr 10.2.0.21 tcp dport 5433 dnat to 192.0.2.9:5005"
done
install -d -o postgres /srv/source
cd /srv/source
as_postgres() { runuser -u postgres -- "$@"; }
as_postgres /usr/lib/postgresql/17/bin/initdb --locale en_US.UTF-8 --no-sync . > /dev/null
echo 'host all all all scram-sha-256' >> pg_hba.conf
as_postgres openssl req -x509 -nodes -subj /CN=source -addext subjectAltName=IP:10.2.0.21 -keyout server.key -out server.crt 2> /dev/null
systemd-run --unit source --uid postgres --service-type notify /usr/lib/postgresql/17/bin/postgres -D /srv/source \
    -c port=5005 -c listen_addresses=192.0.2.9 -c wal_level=logical -c ssl=on
as_postgres psql -p 5005 -q -v ON_ERROR_STOP=1 <<'SQL'
CREATE ROLE admin SUPERUSER LOGIN PASSWORD 'p@ss+word';
CREATE ROLE stranger;
CREATE DATABASE shop OWNER stranger;
\connect shop
CREATE EXTENSION vector;
CREATE SCHEMA tools;
CREATE EXTENSION citext SCHEMA tools;
SET ROLE stranger;
CREATE TABLE visits (at timestamptz DEFAULT now());
INSERT INTO visits SELECT now() FROM generate_series(1, 3);
RESET ROLE;
CREATE TABLE people (id serial PRIMARY KEY, name text, mail tools.citext, taste vector(2) DEFAULT '[1,2]', note text DEFAULT E'\nDROP x');
INSERT INTO people (name) VALUES ('Bert'), ('Zoe'), ('adam'), ('van Dijk'), (U&'\00C9mile');
CREATE INDEX ON people USING hnsw (taste vector_l2_ops);
GRANT SELECT ON people TO stranger;
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, person int DEFAULT 1 REFERENCES people) PARTITION BY HASH (id);
CREATE TABLE orders_0 PARTITION OF orders FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE orders_1 PARTITION OF orders FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE UNLOGGED TABLE scratch AS SELECT 7;
CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM people;
CREATE FUNCTION watch() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
ALTER DATABASE shop SET app.mode = 'live';
SELECT lo_from_bytea(4711, 'hi');
SQL
