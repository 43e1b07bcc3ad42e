# Rules of Prometheus about the backups of volumes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: volume-backup
    rules:
      - alert: VolumeBackupDamaged
        expr: ennead_volume_repository_failed{task="prove"} > 0
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "backups of a volume on {{ $labels.instance }} failed their weekly test"
          runbook: "`ennead backup test` names the volume"
      - alert: VolumeBackupUntested
        # A week, and a day for the test itself.
        expr: time() - ennead_volume_repository_end_seconds{task="prove"} > 8 * 86400
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "backups of volumes on {{ $labels.instance }} have not been tested for {{ $value | humanizeDuration }}"
          runbook: "`ennead backup test` tests them now; `ennead ssh {{ $labels.instance }} -- journalctl -u ennead-volume-repository@prove -n 50` shows why the weekly test did not end"
      - alert: VolumeRepositoryFails
        expr: ennead_volume_repository_failed{task!="prove"} > 0
        for: 2h
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot {{ $labels.task }} the backups of volumes"
          runbook: "`ennead status` says why"
