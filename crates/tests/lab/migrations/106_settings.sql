-- The settings of the API's roles, and the project's own.
ALTER ROLE anon SET statement_timeout = '7s';
ALTER USER "authenticated" SET "statement_timeout" TO 60000;
ALTER ROLE authenticator RESET lock_timeout;
DO $$ BEGIN
  ALTER ROLE authenticator IN DATABASE postgres SET pgrst.db_aggregates_enabled = true;
  EXECUTE 'ALTER ROLE service_role SET search_path = public, ''extensions''';
END $$;
ALTER ROLE authenticator SET pgrst.db_schemas = 'public, graphql_public';

ALTER DATABASE postgres SET "app.settings.key" TO 'swordfish';
ALTER DATABASE "postgres" SET app.gone = 1;
ALTER DATABASE postgres RESET app.gone;
DO $$ BEGIN
  EXECUTE format('ALTER DATABASE postgres SET app.sum = %L', 1 + 1);
  EXECUTE 'ALTER DATABASE ' || current_database() || ' SET app.region = eu';
  IF false THEN ALTER DATABASE postgres SET app.never = 1; END IF;
END $$;

CREATE FUNCTION api_timeout() RETURNS text LANGUAGE sql STABLE SET app.inside = 'yes'
RETURN current_setting('statement_timeout');
