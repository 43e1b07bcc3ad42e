-- Extensions can be moved and dropped, as Supabase's advisor asks for.
DO $$ BEGIN ALTER EXTENSION pg_trgm SET SCHEMA extensions; END $$;
SELECT extensions.similarity('a', 'b');
DROP EXTENSION pg_trgm;
CREATE EXTENSION pg_trgm;
SELECT public.similarity('a', 'b');

DROP EXTENSION IF EXISTS pg_net;
CREATE EXTENSION pg_net WITH SCHEMA extensions;
DROP EXTENSION moddatetime;
DROP EXTENSION IF EXISTS pg_cron;
