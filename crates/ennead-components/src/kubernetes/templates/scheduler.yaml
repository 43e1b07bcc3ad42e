# Written by ennead.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: { kubeconfig: {{ login }} }
enableProfiling: false
profiles:
  - plugins:
      score:
        # More than all other scores together, so that a pod leaves its home site only for lack of room.
        enabled: [{ name: NodeAffinity, weight: 20 }]
