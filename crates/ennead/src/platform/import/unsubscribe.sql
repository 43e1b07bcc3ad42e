-- Gives up a database's subscriptions without asking their source, which may be gone.
SELECT EXISTS (SELECT FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = :'name') AS subscribes \gset
\if :subscribes
\connect :name
SELECT format('ALTER SUBSCRIPTION %I DISABLE', subname), format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', subname),
    format('DROP SUBSCRIPTION %I', subname)
FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = :'name' \gexec
\connect postgres
\endif
