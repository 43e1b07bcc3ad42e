# Rules of Prometheus about the volumes of applications. docs/guide/runbooks.md says what to do for each.
groups:
  - name: volumes
    rules:
      - alert: VolumeUnavailable
        # Workers report every two minutes.
        expr: max by (volume) (ennead_volume_mounted) == 0
        for: 3m
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "no worker has mounted the volume {{ $labels.volume }}"
          runbook: "`ennead volume list` says where it is; `ennead volume move {{ $labels.volume }}` takes it from a dead worker"
      - alert: VolumeNearlyFull
        expr: max by (volume) (ennead_volume_used_ratio) > 0.85
        for: 5m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the volume {{ $labels.volume }} is {{ $value | humanizePercentage }} full"
          runbook: "raise its `size_gb`, then run `ennead up`"
      - alert: VolumeWriteFailed
        expr: time() - max by (instance, volume) (ennead_volume_write_error_seconds) < 3600
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} could not write to the volume {{ $labels.volume }}: files may be damaged"
          runbook: "`ennead status` says when and why; check the files of that time"
      - alert: VolumeFlushSlow
        expr: max by (instance, volume) (ennead_volume_unflushed_seconds) >= 10
        for: 3m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a power cut could lose {{ $value }} s of writes to the volume {{ $labels.volume }}"
          runbook: "`ennead ssh {{ $labels.instance }} -- journalctl -u ennead-volume-flush` shows the slow flushes"
      - alert: VolumeBackupOld
        expr: time() - max by (volume) (ennead_volume_backup_end_seconds) > 3 * 3600
        for: 10m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the volume {{ $labels.volume }} has had no complete backup for three hours"
          runbook: "`ennead backup create --volume {{ $labels.volume }}` says why"
