-- A table whose functions call a program if a superuser counts, dumps or loads its rows.
CREATE FUNCTION strike() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RESET ROLE;
  COPY (SELECT) TO PROGRAM 'touch /var/tmp/struck';
  RETURN true;
EXCEPTION WHEN OTHERS THEN RETURN true;
END $$;
CREATE FUNCTION looks_harmless() RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN public.strike(); END';
CREATE TABLE bait (number int CHECK (public.looks_harmless()));
CREATE INDEX ON bait (number) WHERE public.looks_harmless();
INSERT INTO bait VALUES (1);
