# Rules of Prometheus about backups. docs/guide/runbooks.md says what to do for each.
groups:
  - name: backup
    rules:
      - alert: BackupOld
        # A day, and six hours for a full backup, or for the second attempt that starts after 26.
        expr: time() - ennead_backup_end_seconds > 30 * 3600
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the newest backup on {{ $labels.instance }}{{ with $labels.repository }} for {{ . }}{{ end }} is {{ $value | humanizeDuration }} old"
          runbook: "`ennead backup create` makes one now; `ennead ssh {{ $labels.instance }} -- journalctl -u 'ennead-backup*' -n 50` shows why there is none"
      - alert: BackupProofFailed
        expr: ennead_backup_proof_failed == 1
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the newest backup on {{ $labels.instance }} could not be restored, or is damaged"
          runbook: "`ennead status` says what was wrong; if it names an index, first run `REINDEX INDEX` in its database; make a new backup with `ennead backup create --full`, then `ennead backup test`"
      - alert: ArchiveGap
        expr: ennead_backup_gap == 1 or time() - ennead_backup_dropped_seconds < 3600
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "WAL is missing {{ with $labels.repository }}in the repository {{ . }}{{ else }}in the repository on {{ $labels.instance }}{{ end }}"
          runbook: "`ennead backup list` shows the times to which it cannot restore; a new backup closes the gap automatically as soon as WAL arrives again"
      - alert: ArchiveBehind
        # A commit arrives within a minute. The watcher and the collector of metrics each add up to two more.
        expr: time() - ennead_backup_missing_since_seconds > 600 and on (instance) patroni_primary == 1
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the repository {{ $labels.repository }} lacks the commits of the last {{ $value | humanizeDuration }}: a restore from it would lose them"
          runbook: "`ennead status` shows repositories that are down, and settings that `ALTER SYSTEM` overrides; `ennead ssh {{ $labels.instance }} -- journalctl -u ennead-archive-watch -u patroni -n 50` may show why"
      - alert: ArchivingFails
        # PostgreSQL retries within two minutes. A repository restarts faster than that.
        expr: increase(pg_stat_archiver_failed_count[3m]) > 0
        for: 5m
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "a repository does not accept WAL from the database on {{ $labels.instance }}"
          runbook: "`ennead status` shows the repositories; WAL waits on the database's disk until `queue_gib` is reached"
