services:
  counter:
    build: visits
    env_file:
      - path: visits.env
        required: true
    ports:
      - { target: 8080, published: 80 }
    labels: ["traefik.http.routers.counter.rule=PathPrefix(`/visits`)"]
    deploy: { replicas: 2 }
    mem_limit: 256m
    depends_on:
      schema: { condition: service_completed_successfully }
  schema:
    build: visits
    entrypoint: /visits migrate
  db:
    image: postgres
    environment: [POSTGRES_DB=counter]
