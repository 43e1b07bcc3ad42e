# The CRM's own alerts, in Prometheus' format. `ennead deploy` installs them.
groups:
  - name: business
    rules:
      - alert: CrmPipelineHalved
        # Every replica reports the same figures, so this takes their maximum.
        expr: sum(max by (stage) (crm_pipeline_euros)) / sum(max by (stage) (crm_pipeline_euros offset 1h)) < 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "all deals together are worth only {{ $value | humanizePercentage }} of what they were an hour ago"
          runbook: "if deals were deleted by mistake, `ennead restore --table` brings them back"
