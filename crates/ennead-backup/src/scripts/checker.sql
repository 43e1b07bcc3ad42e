-- It can read no table. Its own settings override those of a database's owner.
CREATE ROLE "ennead-checker" LOGIN IN ROLE pg_stat_scan_tables;
SELECT format('ALTER ROLE "ennead-checker" SET %s = %L', name, value) FROM (VALUES
    ('search_path', 'pg_catalog'), ('role', 'none'), ('statement_timeout', '0'), ('transaction_timeout', '0'), ('idle_session_timeout', '0'),
    -- A function must not fill the node's disk, with rows or with messages.
    ('default_transaction_read_only', 'on'), ('log_min_messages', 'fatal'), ('client_min_messages', 'error'),
    -- The database's own value is for another node's memory.
    ('maintenance_work_mem', '256MB')) pinned (name, value) \gexec
