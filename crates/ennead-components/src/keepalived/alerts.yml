# Rules of Prometheus about the holder of the entry's addresses. docs/guide/runbooks.md says what to do for each.
groups:
  - name: keepalived
    rules:
      - alert: TakeoverFails
        expr: ennead_entry_works == 0
        # Measured every two minutes, so that a single failure does not fire.
        for: 4m
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot take over the public address"
          runbook: "`ennead status` says why; `ennead up` repairs what it can"
      - alert: LoadBalancerCutOff
        # No `for`: the daemon reports only a fault that has lasted.
        expr: ennead_entry_fit == 0
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot serve users well, because one of its networks fails"
          runbook: "`ennead status` says what it cannot reach; if that lasts, replace the server"
      - alert: PublicCertificateEnds
        # Renewed when a third is left. Of 90 days, these are the last 22.
        expr: min by (name) (ennead_public_certificate_life_left) < 0.25
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the certificate of {{ $labels.name }} is not renewed: {{ $value | humanizePercentage }} of its life is left"
          runbook: "`ennead status` says why; once it has expired, browsers refuse {{ $labels.name }}"
