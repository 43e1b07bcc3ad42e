# Rules of Prometheus about half-dead nodes. docs/guide/runbooks.md says what to do for each.
groups:
  - name: guard
    rules:
      # Without `for`: the guards report only faults that last, and keep them for five minutes.
      - alert: NetworkBad
        expr: max by (instance) (label_replace(max by (node) (ennead_guard_bad_network), "instance", "$1", "node", "(.*)"))
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost packets while the other nodes reached each other"
          runbook: "look for a flood in `ennead logs`; without one, give the node another server, as docs/guide/maintenance.md#replace-a-server says"
      - alert: DiskStalled
        expr: max by (instance) (label_replace(max by (node) (ennead_guard_stalled_disk), "instance", "$1", "node", "(.*)"))
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "a write to the disk of {{ $labels.instance }} has hung for 20 seconds"
          runbook: "if it happens again, give the node another server, as docs/guide/maintenance.md#replace-a-server says"
      - alert: MtuTooSmall
        expr: count(max by (one, other) (ennead_guard_small_mtu))
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} of the links between nodes drop large packets but pass small ones: an MTU is wrong"
          runbook: "`ennead status` or `ennead logs` names the links; on one end, `ping -M do -s SIZE ADDRESS` shows which sizes arrive"
