CREATE TABLE IF NOT EXISTS ennead_probe (
    run text, id bigint, written_at timestamptz NOT NULL DEFAULT clock_timestamp(), PRIMARY KEY (run, id)
);
DELETE FROM ennead_probe WHERE written_at < now() - interval '30 days'
