# Written by ennead.
route:
  receiver: warning
  # No grouping: an alert that joins a group would wait for the group's interval.
  group_by: ['...']
  group_wait: 5s
  group_interval: 1m
  repeat_interval: 12h
  routes:
    # It always fires: while it arrives every minute, alerts work. An alert is repeated only when both this interval and
    # the group's have passed, so this one is shorter.
    - matchers: [alertname = Heartbeat]
      receiver: heartbeat
      repeat_interval: 50s
    # Events: no message is sent when they end.
    - matchers: [severity = info]
      receiver: info
    - matchers: [severity = critical]
      receiver: critical
      repeat_interval: 1h

inhibit_rules:
  # A node that is down is one alert, not one for each of its services.
  - source_matchers: [alertname = NodeDown]
    target_matchers: [alertname != NodeDown]
    equal: [instance]
  # A service that is down cannot answer.
  - source_matchers: [alertname = ServiceDown]
    target_matchers: [alertname = ServiceSilent]
    equal: [instance, job]
  # What is unknown is not healthy either: one alert is enough.
  - source_matchers: [alertname = ComponentUnknown]
    target_matchers: [alertname = ComponentUnhealthy]
    equal: [instance, component]
  # The service that expects the heartbeat raises the alarm instead.
  - source_matchers: [alertname = AlertsUndelivered]
    target_matchers: [alertname = Heartbeat]
  # An application without replicas serves nobody.
  - source_matchers: [alertname = AppDown]
    target_matchers: [alertname = AppUnusable]
    equal: [app]
  # Nothing can be written without a primary.
  - source_matchers: [alertname = DatabaseWithoutPrimary]
    target_matchers: [alertname = DatabaseUnavailable]

receivers:
  - name: heartbeat
{%- if let Some(url) = heartbeat %}
    webhook_configs:
      - url: '{{ url }}'
        send_resolved: false
{%- endif %}
{%- for (receiver, resolved) in [("critical", true), ("warning", true), ("info", false)] %}
  - name: {{ receiver }}
{%- if !webhooks.is_empty() && options.sends("webhooks", receiver) %}
    webhook_configs:
{%- for url in webhooks %}
      - url: '{{ url }}'
        send_resolved: {{ resolved }}
{%- endfor %}
{%- endif %}
{%- if let Some(url) = slack && options.sends("slack", receiver) %}
    slack_configs:
      - api_url: '{{ url }}'
        send_resolved: {{ resolved }}
        title: '[{{ platform }}] {% raw %}{{ .Status | toUpper }}: {{ .CommonLabels.alertname }}{% endraw %}'
        text: '{% raw %}{{ range .Alerts }}{{ .Annotations.summary }}. {{ .Annotations.runbook }}{{ "\n" }}{{ end }}{% endraw %}'
{%- endif %}
{%- if let Some(key) = pagerduty && *receiver == "critical" %}
    pagerduty_configs:
      - routing_key: '{{ key }}'
        severity: critical
        description: '[{{ platform }}] {% raw %}{{ .CommonAnnotations.summary }}{% endraw %}'
{%- endif %}
{%- if let Some(email) = options.email && options.sends("email", receiver) %}
    email_configs:
      - to: '{{ email.to }}'
        from: '{{ email.from }}'
        smarthost: '{{ email.server }}'
        hello: '{{ email.greeting() }}'
        headers:
          Subject: '[{{ platform }}] {% raw %}{{ if eq .Status "resolved" }}Resolved: {{ end }}{{ .CommonAnnotations.summary }}{% endraw %}'
        send_resolved: {{ resolved }}
{%- if let Some(user) = email.user %}
        auth_username: '{{ user }}'
        auth_password_file: {{ self::MAIL_PASSWORD_PATH }}
{%- endif %}
{%- endif %}
{%- endfor %}
