# Written by ennead.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
failCgroupV1: false
failSwapOn: false
authentication: { anonymous: { enabled: false }, x509: { clientCAFile: {{ ca }} }, webhook: { enabled: true } }
authorization: { mode: Webhook }
tlsCertFile: {{ own.cert_path() }}
tlsPrivateKeyFile: {{ own.key_path() }}
clusterDNS: [{{ names }}]
clusterDomain: cluster.local
resolvConf: ""
nodeStatusUpdateFrequency: 4s
# Otherwise, it sends an unchanged status just as often. Its lease shows that it runs.
nodeStatusReportFrequency: 5m
nodeLeaseDurationSeconds: 20
# Otherwise, a small image waits until another application's large one has arrived.
serializeImagePulls: false
maxParallelImagePulls: 5
# Processes and threads of one pod.
podPidsLimit: 4096
# As with Docker, a container over its memory limit loses its largest process, not all of them.
singleProcessOOMKill: true
seccompDefault: true
evictionHard:
  memory.available: 100Mi
  nodefs.available: {{ reserve_mib }}Mi
  imagefs.available: {{ reserve_mib }}Mi
  nodefs.inodesFree: "5%"
# K3s would evict until another tenth of the disk is free.
evictionMinimumReclaim: { nodefs.available: "0", imagefs.available: "0" }
# Unused images go before the alert WorkerDiskLow fires, and so before pods are evicted.
imageGCHighThresholdPercent: 75
imageGCLowThresholdPercent: 70
