-- An extension is where the migration says.
CREATE EXTENSION moddatetime WITH SCHEMA public;
SELECT 'public.moddatetime'::regproc;
CREATE FUNCTION extensions.one() RETURNS int LANGUAGE sql AS 'SELECT 1';

DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_trgm') THEN CREATE EXTENSION pg_trgm; END IF;
END $$;
CREATE FUNCTION alike(a text, b text) RETURNS real LANGUAGE plpgsql SET search_path = public
AS $$ BEGIN RETURN similarity(a, b); END $$;
SELECT alike('ann', 'anne');

CREATE SCHEMA places AUTHORIZATION postgres;
SET search_path TO places;
CREATE EXTENSION earthdistance CASCADE;
SELECT places.ll_to_earth(0, 0)::places.cube;
