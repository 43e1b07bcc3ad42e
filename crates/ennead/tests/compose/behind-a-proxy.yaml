services:
  proxy:
    image: nginx:1.27
    ports: ["80:80", "443:443"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [frontend, api]
  frontend:
    build: ./frontend
    expose: [3000]
    environment:
      API_URL: http://api:8080/v1
    networks: [front]
  api:
    build: ./api
    environment:
      DB_HOST: postgres
      DB_PORT: 5432
      DB_PASSWORD: ${DB_PASSWORD}
      SENTRY_DSN: https://${SENTRY_KEY}@sentry.example.com/1
    healthcheck:
      test: curl -f http://localhost:8080/healthz || exit 1
  postgres:
    image: docker.io/library/postgres:16
networks: { front: }
