# Rules of Prometheus about the backups of volumes. README.md says what to do for each.
groups:
  - name: volume-backup
    rules:
      - alert: VolumeBackupDamaged
        expr: ennead_volume_repository_failed{task="prove"} > 0
        labels: { severity: critical }
        annotations:
          summary: "backups of a volume on {{ $labels.instance }} failed their weekly test"
          runbook: "`ennead backup test` names the volume"
      - alert: VolumeRepositoryFails
        expr: ennead_volume_repository_failed{task!="prove"} > 0
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot {{ $labels.task }} the backups of volumes"
          runbook: "`ennead status` says why"
