-- A database with what has gone wrong in imports, and with what PostgreSQL prints differently after a restore.
CREATE SCHEMA app;
CREATE SCHEMA tools;
CREATE EXTENSION citext SCHEMA tools;
CREATE TYPE mood AS ENUM ('calm', 'cross');
CREATE TYPE place AS (street text, number int);
CREATE TYPE span AS RANGE (subtype = float8);
CREATE DOMAIN code AS varchar(5) DEFAULT 'a' CHECK (VALUE IN ('a', 'b'));
CREATE TABLE people (
    id serial PRIMARY KEY, gone int, name text NOT NULL, mail tools.citext, mood mood, home place, code code, price money DEFAULT 1.5,
    kind varchar(9) CHECK (kind IN ('a', 'b')), age int DEFAULT 30 CHECK (age BETWEEN 0 AND 150 AND age <> 13),
    twice int GENERATED ALWAYS AS (age * 2) STORED, during tstzrange, EXCLUDE USING gist (during WITH &&));
ALTER TABLE people DROP gone;
COMMENT ON COLUMN people.name IS 'Größe';
INSERT INTO people (name) VALUES ('Bert'), ('Émile'), (E'tab\tand\n\\.\n');
CREATE UNIQUE INDEX people_mail ON people (mail) INCLUDE (age);
CREATE INDEX people_known ON people (lower(name)) WHERE kind IN ('a', 'b');
CREATE STATISTICS people_ages ON age, kind FROM people;
CREATE VIEW adults AS SELECT id FROM people WHERE age BETWEEN 18 AND 99 AND kind IN ('a', 'b');
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER touched BEFORE UPDATE ON people FOR EACH ROW WHEN (NEW.kind IN ('a', 'b') AND OLD.age > 1) EXECUTE FUNCTION touch();
CREATE FUNCTION is_known(kind varchar DEFAULT 'a') RETURNS bool RETURN kind IN ('a', 'b');
CREATE FUNCTION vat() RETURNS int LANGUAGE sql AS 'SELECT 19';
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int);

CREATE TABLE sales (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, person int DEFAULT 1 REFERENCES people) PARTITION BY HASH (id);
CREATE TABLE sales_0 PARTITION OF sales FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE sales_1 PARTITION OF sales FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO sales (person) VALUES (1), (1), (3);
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE "Kind (ä's)" (own text DEFAULT 'x', PRIMARY KEY (id)) INHERITS (parent);
ALTER TABLE parent ADD later int DEFAULT 5;
INSERT INTO "Kind (ä's)" VALUES (1);
CREATE UNLOGGED TABLE scratch AS SELECT 7;
CREATE TABLE secrets (id int PRIMARY KEY, tenant varchar(9));
INSERT INTO secrets VALUES (1, 'c');
ALTER TABLE secrets ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON secrets USING (tenant IN ('a', 'b'));
SELECT lo_from_bytea(4711, 'hi'), lo_create(4712);

-- Text that looks like the statements of a dump.
CREATE TABLE notes (id int PRIMARY KEY, body text);
INSERT INTO notes VALUES (1, E'Runbook:\nALTER TABLE x OWNER TO y;\nthen restart'), (2, E'\nCREATE EXTENSION IF NOT EXISTS dblink WITH SCHEMA public;\n');
CREATE FUNCTION handover() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
ALTER TABLE notes OWNER TO CURRENT_USER;
END $$;

-- A refresh has no search path, so the second view cannot be filled again.
CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM people;
CREATE FUNCTION n() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM public.notes';
CREATE MATERIALIZED VIEW counts AS SELECT n();
CREATE OR REPLACE FUNCTION n() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM notes';

CREATE TABLE app.orders (at timestamptz PRIMARY KEY);
INSERT INTO app.orders VALUES ('2026-01-31 23:30+00');
CREATE TABLE public.orders (at timestamptz PRIMARY KEY);
ALTER DATABASE shop SET timezone = 'Europe/Berlin';
ALTER DATABASE shop SET search_path = app, public;
ALTER DATABASE shop SET default_transaction_isolation = 'serializable';
\connect shop postgres
ALTER DATABASE shop SET app.mode = 'live';
