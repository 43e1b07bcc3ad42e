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
{%- if slack.is_some() %}
    # Slack takes one message a second, and a refusal counts as a failure. So one message has all alerts of a severity.
{%- for (severity, matchers, repeat) in self::SLACK_ROUTES if options.sends("slack", severity) %}
    - matchers: [{{ matchers }}]
      receiver: slack-{{ severity }}
      group_by: [severity]
      group_interval: 15s
      repeat_interval: {{ repeat }}
      continue: true
{%- endfor %}
{%- endif %}
{%- if pagerduty.is_some() %}
    # A repetition joins the open incident, or opens one after `ennead node incidents` has resolved it.
    - matchers: [severity = critical]
      receiver: pagerduty
      repeat_interval: 110s
      continue: true
{%- endif %}
    # Events: no message is sent when they end.
    - matchers: [severity = info]
      receiver: info
    - matchers: [severity = critical]
      receiver: critical
      repeat_interval: 1h
    - receiver: warning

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
{%- if let Some(email) = options.email && options.sends("email", receiver) %}
    email_configs:
      - to: '{{ email.to }}'
        from: '{{ email.from }}'
        smarthost: '{{ email.server }}'
{%- if email.server.ends_with(":465") %}
        # The connection begins with TLS, and this would demand STARTTLS too.
        require_tls: false
{%- endif %}
        hello: '{{ email.greeting() }}'
        headers:
          Subject: '[{{ platform }}] {% raw %}{{ if eq .Status "resolved" }}Resolved: {{ end }}{{ .CommonAnnotations.summary }}{% endraw %}'
        send_resolved: {{ resolved }}
{%- if let Some(user) = email.user %}
        auth_username: '{{ user }}'
        auth_password_file: {{ self::MAIL_PASSWORD_PATH }}
{%- endif %}
{%- endif %}
{%- if let Some(url) = slack && options.sends("slack", receiver) %}
  - name: slack-{{ receiver }}
    slack_configs:
      - api_url: '{{ url }}'
        send_resolved: {{ resolved }}
        title: '[{{ platform }}] {% raw %}{{ .Status | toUpper }}: {{ with .CommonLabels.alertname }}{{ . }}{{ else }}several alerts{{ end }}{% endraw %}'
        text: '{% raw %}{{ range .Alerts.Firing }}{{ .Annotations.summary }}. {{ .Annotations.runbook }}{{ "\n" }}{{ end }}{{ range .Alerts.Resolved }}Resolved: {{ .Annotations.summary }}{{ "\n" }}{{ end }}{% endraw %}'
{%- endif %}
{%- endfor %}
{%- if let Some(key) = pagerduty %}
  - name: pagerduty
    pagerduty_configs:
      - routing_key: '{{ key }}'
        url: '{{ options.pagerduty_url() }}'
        severity: critical
        description: '[{{ platform }}] {% raw %}{{ .CommonAnnotations.summary }}{% endraw %}'
{%- endif %}
