x-app: &app
  build: .
  environment: &environment
    REDIS_URL: redis://cache
    PRICE: "$$5"
  logging: { driver: journald }
services:
  web:
    <<: *app
    ports: ["5000:5000"]
  jobs:
    <<: *app
    command: bundle exec sidekiq
    environment:
      <<: *environment
      QUEUES: default
  cache:
    image: valkey/valkey:8
  mail:
    image: axllent/mailpit
    profiles: [dev]
  files:
    image: minio/minio
