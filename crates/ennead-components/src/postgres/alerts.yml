# Rules of Prometheus about the database. docs/guide/runbooks.md says what to do for each.
groups:
  - name: postgres
    rules:
      - alert: DatabaseWithoutPrimary
        expr: absent(patroni_primary == 1)
        for: 20s
        keep_firing_for: 90s
        labels: { severity: critical }
        annotations:
          summary: "no instance answers as the primary: writes may be failing"
          runbook: "`ennead status` shows the members and etcd, whose majority has to run"
      - alert: DatabaseWithTwoPrimaries
        # Members are scraped at different times: after a failover, both may appear to be the primary for 20 s.
        expr: sum(patroni_primary) > 1
        for: 25s
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} members report that they are the primary"
          runbook: "`ennead ssh NODE -- patronictl -c /etc/patroni/config.yml list`; stop patroni on the one without the lock"
      - alert: DatabaseWithoutReplica
        expr: ennead_database_alone == 1
        # The metric is written every two minutes, and one sample may be from a switchover.
        for: 150s
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "no replica confirms the commits of {{ $labels.instance }}: writes wait, or are on one server only"
          runbook: "`ennead status` shows which, and what the replicas do; `ennead database write-alone` lets writes go on"
      - alert: FailoverPaused
        expr: max(patroni_is_paused) == 1
        for: 1h
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Patroni is paused: no replica takes over if the primary dies"
          runbook: "`ennead ssh NODE -- patronictl -c /etc/patroni/config.yml resume` on a database node"
      - alert: DatabaseSwitched
        # No keep_firing_for: it is an event.
        expr: sum by (instance) (patroni_primary) == 1 and min by (instance) (min_over_time(patroni_primary[2m])) == 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} became the database's primary"
          runbook: "`ennead status` shows whether the former primary is back as a replica"
      - alert: DatabaseAwayFromHome
        expr: max by (instance) (patroni_primary) == 1 and on (instance) ennead_postgres_away_from_home
        for: 15m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the primary is on {{ $labels.instance }}, outside the home site: every query travels there"
          runbook: "it returns once all database nodes are healthy and in use; `ennead status` shows which one is not"
      - alert: DatabaseMemberDown
        # A replica that requests deleted WAL reconnects again and again, and appears to stream for a moment each
        # time.
        expr: patroni_postgres_running == 0 or (patroni_replica == 1 and avg_over_time(patroni_postgres_streaming[1m]) < 0.5)
        for: 2m
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} does not run, or does not follow the primary: one more failure may stop writes"
          runbook: "`ennead status` shows whether it is copying the database or catching up; if not, `ennead up` repairs it, and `ennead ssh {{ $labels.instance }} -- journalctl -u patroni -n 50` shows why"
      - alert: ReplicaBehind
        # It lacks what the primary had a minute ago. Its own sample can be older than the primary's last one.
        expr: (patroni_replica == 1) * (scalar(max(min_over_time(patroni_xlog_location[1m]))) - patroni_xlog_replayed_location) > 0
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the replica on {{ $labels.instance }} has not replayed what the primary wrote a minute ago"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u patroni -n 50`; `ennead database sessions --node {{ $labels.instance }}` shows a long query that holds it up"
      - alert: ConnectionsFull
        expr: sum by (instance) (pg_stat_database_numbackends) / on (instance) (pg_settings_max_connections / 2.5) > 0.80
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the connections to PostgreSQL on {{ $labels.instance }} are taken"
          runbook: "`ennead database sessions --node {{ $labels.instance }}` shows by whom; applications should connect through the pooler"
      - alert: DatabaseNearItsLimit
        expr: max by (database) (ennead_database_connections_used_ratio) >= 0.80
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.database }} uses {{ $value | humanizePercentage }} of its own connections: at its limit, new sessions fail"
          runbook: "if an application leaks them, `ennead app restart` frees them; otherwise raise `connections` in [components.postgres]"
      - alert: DatabaseCrashed
        expr: ennead_database_crashed == 1
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a process of PostgreSQL on {{ $labels.instance }} has crashed: all sessions ended, and it went through crash recovery"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u patroni --grep terminated` names it; signal 9 usually means that a query took all memory"
      - alert: TransactionLong
        # Idle transactions count too: they hold locks, and keep vacuum from cleaning up.
        expr: max by (instance, datname, usename) (pg_stat_activity_max_tx_duration{backend_type="client backend"}) > 60
        for: 1m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a transaction of {{ $labels.usename }} in {{ $labels.datname }} on {{ $labels.instance }} has run for {{ $value | humanizeDuration }}"
          runbook: "`ennead database sessions --node {{ $labels.instance }}` shows it first, and who waits for it; add `--end PID` to end it"
      - alert: SlowQuery
        # Its calls take over 100 ms on average, and together 12 s of a minute. A call counts when it ends, and then for
        # one minute, so a migration's long statement does not last for two.
        expr: >-
          rate(pg_query_seconds_total[1m]) / rate(pg_query_calls_total[1m]) > 0.1
          and rate(pg_query_seconds_total[1m]) > 0.2
        for: 2m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a frequent query in {{ $labels.datname }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }} on average"
          runbook: "`ennead database queries --node {{ $labels.instance }} --id {{ $labels.queryid }}` shows it, and whether a lock holds it up; otherwise it may lack an index"
      - alert: TransactionIdsOld
        # Vacuum starts at 200 million, and PostgreSQL refuses writes at 2 billion.
        expr: max(ennead_database_xid_age) > 1e9
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "half of the transaction IDs are used up: vacuum does not finish, and writes will stop"
          runbook: "end old transactions on each database node with `ennead database sessions --node NODE`; in `ennead psql`, end prepared ones (`pg_prepared_xacts`) and unused slots (`pg_replication_slots`), then `VACUUM`"
      - alert: ChecksumFailed
        expr: max by (instance, database) (ennead_checksum_failures) > 0
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "a page of {{ $labels.database }} is damaged on the disk of {{ $labels.instance }}: queries that read it fail"
          runbook: "if that is the primary, run `ennead database switchover`; then `ennead ssh {{ $labels.instance }} -- patronictl -c /etc/patroni/config.yml reinit --force --wait {{ $externalLabels.platform }} {{ $labels.instance }}` copies the data again"
      - alert: SettingOverridden
        expr: max by (instance, setting) (ennead_setting_overridden) > 0
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "ALTER SYSTEM overrides {{ $labels.setting }} on {{ $labels.instance }}: the spec has no effect on it, and a failover changes it"
          runbook: "in `ennead ssh {{ $labels.instance }}`, run `runuser -u postgres -- psql -c 'ALTER SYSTEM RESET {{ $labels.setting }}' -c 'SELECT pg_reload_conf()'`; use `settings` in [components.postgres] instead"
      - alert: CollationChanged
        expr: max by (database, collation) (ennead_collation_changed) > 0
        keep_firing_for: 2h
        labels: { severity: critical }
        annotations:
          summary: "the library of the collation {{ $labels.collation }} in {{ $labels.database }} has changed: indexes may miss rows and admit duplicates"
          runbook: "`ennead node update`, so that all nodes have one version; then, in `ennead psql -d {{ $labels.database }} --superuser`: `REINDEX DATABASE`, and {{ if eq $labels.collation `default` }}`ALTER DATABASE {{ $labels.database }} REFRESH COLLATION VERSION`{{ else }}`ALTER COLLATION \"{{ $labels.collation }}\" REFRESH VERSION`{{ end }}"
      - alert: SequenceEnds
        expr: max by (database, sequence) (ennead_sequence_used_ratio) > 0.75
        keep_firing_for: 2h
        labels: { severity: warning }
        annotations:
          summary: "the sequence {{ $labels.sequence }} in {{ $labels.database }} has used {{ $value | humanizePercentage }} of the numbers that it and its columns allow: then inserts fail"
          runbook: "in a migration: `ALTER TABLE ... ALTER COLUMN ... TYPE bigint` for its column and for foreign keys to that, then `ALTER SEQUENCE ... AS bigint NO MAXVALUE`"
      - alert: DatabaseUnchecked
        # Three attempts.
        expr: max by (instance, database) (ennead_survey_failed) > 0
        for: 150m
        keep_firing_for: 2h
        labels: { severity: warning }
        annotations:
          summary: "the sequences and collations of {{ $labels.database }} cannot be checked on {{ $labels.instance }}"
          runbook: "`ennead status` shows why"
      - alert: SlotBehind
        # At the limit, the slot is lost.
        expr: max by (slot) (ennead_slot_bytes > on (instance) group_left ennead_slot_limit_bytes / 5)
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the slot {{ $labels.slot }} holds back {{ $value | humanize1024 }}B of WAL"
          runbook: "start its reader, or remove it from `slots` and run `ennead up`; if it is not listed there, run `SELECT pg_drop_replication_slot('{{ $labels.slot }}')` in `ennead psql`"
      - alert: SlotLost
        # Patroni replaces a replica's lost copy, and no reader has used that.
        expr: max by (slot) (ennead_slot_lost unless on (instance) patroni_replica == 1) > 0
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the slot {{ $labels.slot }} has lost its WAL: its reader has missed changes"
          runbook: "run `SELECT pg_drop_replication_slot('{{ $labels.slot }}')` in `ennead psql`, then let its reader copy everything again"
      - alert: ImportFails
        expr: max by (database, error) (ennead_subscription_fails) > 0
        for: 2m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.database }} does not get the changes of its source: {{ $labels.error }}"
          runbook: "remove the cause, or give up with `ennead database drop {{ $labels.database }}`; the source keeps its WAL until then"
