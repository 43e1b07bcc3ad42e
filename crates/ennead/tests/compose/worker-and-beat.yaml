services:
  web:
    build: .
    command: gunicorn shop.wsgi -b 0.0.0.0:8000
    ports: ["8000:8000"]
    volumes: [".:/app", "media:/app/media"]
    environment:
      - DATABASE_URL=postgres://shop:shop@db:5432/shop
      - CELERY_BROKER_URL=redis://redis:6379/0
      - SECRET_KEY=${SECRET_KEY:-changeme}
      - LOG_LEVEL=${LOG_LEVEL:-info}
    restart: unless-stopped
    depends_on:
      db: { condition: service_healthy }
      migrate: { condition: service_completed_successfully }
  migrate:
    build: .
    command: python manage.py migrate
  worker:
    build: .
    command: ["celery", "-A", "shop", "worker", "--concurrency", 2]
    environment: { CELERY_BROKER_URL: "redis://redis:6379/0", SECRET_KEY: }
    depends_on: [db, redis]
    mem_limit: 1g
  beat:
    build: .
    command: celery -A shop beat
    depends_on: [redis]
  db:
    image: pgvector/pgvector:pg17
    environment: { POSTGRES_DB: shop, POSTGRES_PASSWORD: shop }
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: ["CMD-SHELL", "pg_isready"], interval: 5s }
  redis:
    image: redis:7-alpine
volumes: { data: , media: }
