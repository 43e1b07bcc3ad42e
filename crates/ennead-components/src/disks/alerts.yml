# Rules of Prometheus about the disks of nodes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: disks
    rules:
      - alert: DiskLocked
        expr: node_systemd_unit_state{name="ennead-disks.service", state="activating"} == 1
        for: 1m
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot unlock its disk, or lacks its volume"
          runbook: "`ennead status` says why; `ennead up` unlocks it with the recovery key"
