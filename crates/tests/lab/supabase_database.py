"""A PostgreSQL with Supabase's database, as a deploy leaves it."""
import os
import shutil
from functools import partial

from support import run, send, sql

os.environ["PGHOST"] = "/tmp"
EMPTY = ["index_advisor", "pg_graphql", "pg_net", "pgjwt", "pgsodium", "supabase_vault"]
run = partial(run, user="nobody")
send = partial(send, user="nobody")
sql = partial(sql, user="nobody", role="as-supabase", database="supabase")


def deploy():
    logins = [[f"supabase_{name}", "p"] for name in ["webhooks", "realtime_reader", "realtime_checker"]]
    for request in [{"ensure-supabase": {"logins": logins}}, {"stand-in": {"database": "supabase", "preferred": None}}]:
        send(request)
    sql("\\i /srv/net.sql\n\\i /srv/realtime.sql\n\\i /srv/vault.sql")


def start(is_open=True):
    run("ip", "link", "set", "lo", "up", user="root")
    for name in EMPTY:
        shutil.copy("/srv/extension.control", f"/usr/share/postgresql/17/extension/{name}.control")
        shutil.copy("/srv/extension.sql", f"/usr/share/postgresql/17/extension/{name}--1.sql")
    run("initdb", "--no-sync", "--auth=trust", "/tmp/data", user="postgres")
    run("pg_ctl", "-D", "/tmp/data", "-l", "/tmp/log", "-o", "-k /tmp -c fsync=off -c wal_level=logical -c jit=off", "start", user="postgres")
    deploy()
    if is_open:
        sql("\\i /srv/reopen.sql")
