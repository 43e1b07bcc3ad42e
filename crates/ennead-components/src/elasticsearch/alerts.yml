# Rules of Prometheus about sending logs to Elasticsearch. docs/guide/runbooks.md says what to do for each.
groups:
  - name: elasticsearch
    rules:
      # The nodes share one destination, so each rule raises one alert for all of them.
      - alert: LogExportBehind
        expr: count(ennead_elasticsearch_behind_seconds > 120)
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "logs wait for Elasticsearch on {{ $value }} of the nodes"
          runbook: "`ennead status` says why; repair that before their journals delete the lines"
      - alert: LogExportRefused
        expr: count(ennead_elasticsearch_refused == 1)
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Elasticsearch has refused lines of {{ $value }} of the nodes"
          runbook: "`ennead status` names the nodes; correct the mappings or the pipeline of the data stream"
      - alert: LogExportSkipped
        expr: count(ennead_elasticsearch_skipped == 1)
        keep_firing_for: 5m
        labels: { severity: warning }
        annotations:
          summary: "lines were deleted before they reached Elasticsearch on {{ $value }} of the nodes"
          runbook: "`ennead status` names the nodes; `ennead logs` may still have the lines"
