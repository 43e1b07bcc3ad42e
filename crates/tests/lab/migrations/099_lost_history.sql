-- This table was made in the dashboard, so the history does not replay. 101_dump.sql is the baseline.
ALTER TABLE orders ADD id integer;
-- No dump has the settings of roles.
ALTER ROLE service_role SET statement_timeout = '2min';
ALTER ROLE anon SET statement_timeout = '1s';
