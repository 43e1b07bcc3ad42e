\set ON_ERROR_STOP on
-- The statements contain a password, so they are never logged, whatever the settings are.
SET log_statement = 'none';
SET log_min_error_statement = 'panic';
SET log_min_duration_statement = -1;
\set password `sed -n 's/^[*]:[*]:[*]:{{ role }}://p' {{ passfile }}`
SELECT 'CREATE ROLE {{ role }} LOGIN' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '{{ role }}') \gexec
ALTER ROLE {{ role }} LOGIN PASSWORD :'password';
SELECT 'CREATE DATABASE {{ role }} OWNER {{ role }} TEMPLATE template0 ' || $${{ super::SORT_ORDER }}$$ WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '{{ role }}') \gexec
REVOKE CONNECT ON DATABASE {{ role }} FROM PUBLIC;
