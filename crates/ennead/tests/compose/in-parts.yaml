services:
  web:
    image: example/mailer:1
    ports: ["9000:9000"]
    command: sh -c 'until nc -z db 5432; do sleep 1; done; exec mailer'
    environment:
      MAILER_store__host: ${DB_HOST:-db}
      MAILER_store__pass: changeme
      MAILER_store__ssl_mode: disable
      ADMIN_PASSWORD: changeme
      MAIL_PASSWORD: ${MAIL_PASSWORD}
      REDIS_HOST: redis
  runner:
    image: example/runner:1
    environment: { BROKER_URL: "http://web:9001" }
  adminer:
    image: adminer
    ports: ["8080:8080"]
  db:
    image: postgres:16
    environment: { POSTGRES_PASSWORD: changeme }
  redis:
    image: redis:7
