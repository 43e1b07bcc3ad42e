# Written by ennead.
node-name: {{ node.name }}
node-ip: {{ node.address }}
bind-address: {{ node.address }}
https-listen-port: {{ join_port }}
# Pods run on workers only.
disable-agent: true
datastore-endpoint: {{ etcd }}
datastore-cafile: {{ ca }}
datastore-certfile: {{ own.cert_path() }}
datastore-keyfile: {{ own.key_path() }}
token-file: {{ secret }}
agent-token-file: {{ join }}
secrets-encryption: true
cluster-cidr: {{ pods }}
service-cidr: {{ services }}
service-node-port-range: {{ node_ports }}
# The platform has its own network and DNS for pods, load balancers and metrics.
flannel-backend: none
egress-selector-mode: disabled
disable: [coredns, local-storage, metrics-server, servicelb, traefik]
disable-cloud-controller: true
disable-helm-controller: true
# Its controller starts after the pods. Workers run ours.
disable-network-policy: true
kube-apiserver-arg:
  # K3s' own programs use the loopback address and see K3s' certificate there; all others see the platform's.
  - bind-address=0.0.0.0
  - tls-sni-cert-key={{ own.cert_path() }},{{ own.key_path() }}:{{ node.address }}
  - client-ca-file={{ clients }}
  - authentication-config={{ authentication }}
  - kubelet-certificate-authority={{ ca }}
  - kubelet-client-certificate={{ own.cert_path() }}
  - kubelet-client-key={{ own.key_path() }}
  - default-not-ready-toleration-seconds=20
  - default-unreachable-toleration-seconds=20
  - disabled-metrics={{ UNUSED_METRICS.join(",") }}
kube-scheduler-arg:
{%- for option in election %}
  - {{ option }}
{%- endfor %}
  - config={{ SCHEDULER_PATH }}
kube-controller-manager-arg:
{%- for option in election %}
  - {{ option }}
{%- endfor %}
  - root-ca-file={{ roots }}
  # The pods' addresses are derived from the worker's own address.
  - allocate-node-cidrs=false
  - node-monitor-period=2s
  - node-monitor-grace-period=20s
