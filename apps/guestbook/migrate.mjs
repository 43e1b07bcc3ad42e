import pg from "pg";

const db = new pg.Client(process.env.DATABASE_URL);
await db.connect();
await db.query("CREATE TABLE IF NOT EXISTS guests (id serial PRIMARY KEY, name text NOT NULL)");
await db.end();
