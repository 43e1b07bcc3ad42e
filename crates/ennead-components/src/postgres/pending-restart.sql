SELECT format('%s is %s and becomes %s with a restart', name, now, wanted) FROM (
    SELECT key AS name, current_setting(key) AS now, value AS wanted FROM jsonb_each_text(
        pg_read_file('patroni.dynamic.json', 0, 1000000, true)::jsonb #> '{postgresql,parameters}')
    JOIN pg_settings ON name = key WHERE context = 'postmaster' AND current_setting(key) <> value
    UNION SELECT name, current_setting(name), 'the configured value' FROM pg_settings WHERE pending_restart
    ORDER BY name) pending
