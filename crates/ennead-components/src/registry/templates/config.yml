# Written by ennead. No `cache`: with one, images that are pushed after a garbage collection are lost.
version: 0.1
log: { level: warn, accesslog: { disabled: true } }
storage:
  filesystem: { rootdirectory: /var/lib/docker-registry }
  # By default, an interrupted upload stays for a week.
  maintenance: { uploadpurging: { enabled: true, age: 6h, interval: 1h, dryrun: false } }
# Clients come through ennead-registry-gate.service.
http: { net: unix, addr: {{ socket }}, relativeurls: true }
