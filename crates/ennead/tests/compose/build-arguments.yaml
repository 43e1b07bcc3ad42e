services:
  site:
    build:
      dockerfile: docker/site.Dockerfile
      target: production
      args: { NODE_VERSION: 22, RELEASE: "${RELEASE:-dev}" }
      ssh: [default]
    image: site:latest
    ports: [3000]
    deploy:
      replicas: 3
      resources:
        limits: { cpus: 0.5, memory: 512M }
    develop:
      watch: [{ action: sync, path: ./src, target: /app/src }]
  admin_panel:
    image: ghcr.io/example/admin:${TAG:-1.4}
    ports: ["127.0.0.1:9000:9000/tcp"]
