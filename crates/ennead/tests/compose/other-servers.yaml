services:
  db:
    image: example/postgres:17-vectors
    command: -c max_connections=500
    environment:
      POSTGRES_PASSWORD: hunter2
      POSTGRES_INITDB_ARGS: --encoding=UTF-8 --lc-collate=C --lc-ctype=C
      TZ: Europe/Berlin
  old:
    image: mariadb:11
    volumes: ["./old:/var/lib/mysql"]
  schema:
    image: shop
    command: migrate
  report:
    image: report
    environment: { REPORT_DBHOST: db }
    depends_on: { schema: { condition: service_completed_successfully } }
  web:
    image: shop
    command: serve -p hunter2
    ports: ["3000:3000"]
    volumes: ["./base:/code"]
    environment:
      SHOP_DB: pg://db:5432?u=postgres&p=hunter2&d=shop
      LOGIN: postgres/hunter2
      OLD_HOST: old
      SESSION_SECRET:
      SOCKET_URL: ws://localhost:3000
      DELIMITER: "a\x01b"
