# Written by ennead. Jobs and rules are collected from what the platform's components declare.
global:
  scrape_interval: 15s
  scrape_timeout: 5s
  evaluation_interval: 10s
  external_labels:
    platform: '{{ platform }}'

rule_files:
{%- for path in rules %}
  - {{ path }}
{%- endfor %}
  - {{ app_rules }}

alerting:
  alertmanagers:
    - scheme: https
      tls_config:
        ca_file: {{ ca }}
        cert_file: {{ certificate.cert_path() }}
        key_file: {{ certificate.key_path() }}
      static_configs:
        - targets: [{% for node in alertmanagers %}{% if !loop.first %}, {% endif %}'{{ node.address }}:{{ alerts_port }}'{% endfor %}]

scrape_configs:
{%- for (name, job) in jobs %}
  - job_name: {{ name }}
    scheme: https
    tls_config:
      ca_file: {{ ca }}
      cert_file: {{ certificate.cert_path() }}
      key_file: {{ certificate.key_path() }}
{%- if let Some((user, path)) = job.login %}
    basic_auth:
      username: {{ user }}
      password_file: {{ path }}
{%- endif %}
    static_configs:
{%- for target in job.targets %}
      - targets: ['{{ target.node.address }}:{{ target.port }}']
        labels: { instance: '{{ target.node.name }}', site: '{{ target.node.site }}'
{%- for (name, value) in target.labels %}, {{ name }}: '{{ value }}'{% endfor %} }
{%- endfor %}
{%- endfor %}
{%- if !entries.is_empty() %}
  # Probes the public entry the way users reach it, from each node that runs Prometheus.
  - job_name: entry
    metrics_path: /probe
    params: { module: [entry] }
    static_configs:
{%- for (entry, site, address) in entries %}
      - { targets: ['{{ address }}'], labels: { entry: '{{ entry }}', site: '{{ site }}' } }
{%- endfor %}
    relabel_configs:
      - { source_labels: [__address__], target_label: instance }
      - { source_labels: [__address__], target_label: __param_target, replacement: 'https://$1/.well-known/ennead' }
      - { target_label: __address__, replacement: '127.0.0.1:{{ probe_port }}' }
{%- endif %}
{%- if !api_servers.is_empty() %}
  # Pods with the usual annotations, through their nodes.
  - job_name: applications
    # A redirect would lead Prometheus, with its certificate, to places that the pod cannot reach.
    follow_redirects: false
    sample_limit: 50000
    body_size_limit: 20MB
    scheme: https
    tls_config: &tls
      ca_file: {{ ca }}
      cert_file: {{ certificate.cert_path() }}
      key_file: {{ certificate.key_path() }}
    kubernetes_sd_configs:
{%- for server in api_servers %}
      - { role: pod, api_server: 'https://{{ server.address }}:{{ api_port }}', tls_config: *tls }
{%- endfor %}
    relabel_configs:
      - { source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: 'true', action: keep }
      - { source_labels: [__meta_kubernetes_pod_ready], regex: 'true', action: keep }
      - { source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path], regex: '(.+)', target_label: __metrics_path__ }
      - { source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_port], target_label: __param_port }
      - { source_labels: [__meta_kubernetes_pod_ip], target_label: __param_pod }
      - { source_labels: [__meta_kubernetes_pod_host_ip], replacement: '$1:{{ pods_port }}', target_label: __address__ }
      - { source_labels: [__meta_kubernetes_pod_label_app], target_label: app }
      - { source_labels: [__meta_kubernetes_pod_name], target_label: instance }
    # Alerts, dashboards and `ennead console` trust the platform's metrics, so a pod must not add to them.
    metric_relabel_configs:
      - source_labels: [__name__]
        regex: '((ALERTS|alertmanager_|apiserver_|container_|ennead|etcd_|haproxy_|kubelet_|node_|patroni_|pg_|pgbouncer_|probe_|redis_|vl_|vm_).*)'
        replacement: 'application_$1'
        target_label: __name__
{%- endif %}
