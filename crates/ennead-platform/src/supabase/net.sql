-- The functions of pg_net, which only queue requests: the application `supabase-webhooks` sends them.
-- The database's owner runs this at each deploy.
SET client_min_messages = error;
BEGIN;
CREATE SCHEMA IF NOT EXISTS net;

CREATE TABLE IF NOT EXISTS net.http_request_queue (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  method text NOT NULL,
  url text NOT NULL,
  params jsonb NOT NULL CHECK (jsonb_typeof(params) = 'object'),
  headers jsonb NOT NULL CHECK (jsonb_typeof(headers) = 'object'),
  body bytea,
  timeout_milliseconds int NOT NULL,
  attempts int NOT NULL DEFAULT 0,
  -- If a sender dies, another takes the request after this time.
  taken_until timestamptz NOT NULL DEFAULT '-infinity'
);

CREATE TABLE IF NOT EXISTS net._http_response (
  id bigint PRIMARY KEY,
  status_code int,
  content_type text,
  headers jsonb,
  content text,
  timed_out bool,
  error_msg text,
  created timestamptz NOT NULL DEFAULT now()
);

-- Why a request is too large for the sender's pod; NULL if it is not.
CREATE OR REPLACE FUNCTION net._excess(method text, url text, params jsonb, headers jsonb, body bytea)
RETURNS text LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
  SELECT CASE
    WHEN octet_length(body) > 10 << 20 THEN 'the body may have 10 MiB; send a link to the data instead'
    -- First the size without compression, because making the text of a huge value would fail.
    WHEN CASE WHEN pg_column_size(params || '{}')::int8 + pg_column_size(headers || '{}') > 64 << 10 THEN true
      ELSE octet_length(method)::int8 + octet_length(url) + octet_length(params::text) + octet_length(headers::text) > 64 << 10 END
    THEN 'the URL, parameters and headers may have 64 KiB together; send the data in the body instead'
  END
$$;

-- Triggers call it with the role of a client, which must not read the queue: headers contain other users' tokens.
CREATE OR REPLACE FUNCTION net._queue(method text, url text, params jsonb, headers jsonb, body jsonb, timeout_milliseconds int)
RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  bytes bytea := convert_to(body::text, 'UTF8');
  excess text := net._excess(method, url, coalesce(params, '{}'), coalesce(headers, '{}'), bytes);
  request bigint;
BEGIN
  -- Like any other request that fails, it does not stop the transaction that has caused it.
  IF excess IS NOT NULL THEN
    RAISE WARNING 'the request is not sent: %', excess;
    INSERT INTO net._http_response (id, timed_out, error_msg)
    VALUES (nextval(pg_get_serial_sequence('net.http_request_queue', 'id')), false, excess) RETURNING id INTO request;
    RETURN request;
  END IF;

  PERFORM pg_notify('webhooks', '');
  INSERT INTO net.http_request_queue (method, url, params, headers, body, timeout_milliseconds)
  VALUES (method, url, coalesce(params, '{}'), coalesce(headers, '{}'), bytes, timeout_milliseconds)
  RETURNING id INTO request;
  RETURN request;
END $$;

CREATE OR REPLACE FUNCTION net.http_get(
  url text, params jsonb DEFAULT '{}', headers jsonb DEFAULT '{}', timeout_milliseconds int DEFAULT 5000
) RETURNS bigint LANGUAGE sql AS $$ SELECT net._queue('GET', url, params, headers, NULL, timeout_milliseconds) $$;

CREATE OR REPLACE FUNCTION net.http_post(
  url text, body jsonb DEFAULT '{}', params jsonb DEFAULT '{}', headers jsonb DEFAULT '{}', timeout_milliseconds int DEFAULT 5000
) RETURNS bigint LANGUAGE sql AS $$ SELECT net._queue('POST', url, params, headers, body, timeout_milliseconds) $$;

CREATE OR REPLACE FUNCTION net.http_delete(
  url text, params jsonb DEFAULT '{}', headers jsonb DEFAULT '{}', timeout_milliseconds int DEFAULT 5000, body jsonb DEFAULT NULL
) RETURNS bigint LANGUAGE sql AS $$ SELECT net._queue('DELETE', url, params, headers, body, timeout_milliseconds) $$;

-- The trigger function of the webhooks in Supabase's dashboard. Arguments: URL, method, headers,
-- parameters, and a timeout in milliseconds.
CREATE SCHEMA IF NOT EXISTS supabase_functions;
CREATE OR REPLACE FUNCTION supabase_functions.http_request() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  headers jsonb := coalesce(nullif(TG_ARGV[2], 'null'), '{}');
  params jsonb := coalesce(nullif(TG_ARGV[3], 'null'), '{}');
  timeout_milliseconds int := coalesce(nullif(TG_ARGV[4], 'null'), '1000');
BEGIN
  IF TG_ARGV[1] = 'GET' THEN
    PERFORM net.http_get(TG_ARGV[0], params, headers, timeout_milliseconds);
  ELSIF TG_ARGV[1] = 'POST' THEN
    PERFORM net.http_post(TG_ARGV[0], jsonb_build_object('type', TG_OP, 'schema', TG_TABLE_SCHEMA,
      'table', TG_TABLE_NAME, 'record', NEW, 'old_record', OLD), params, headers, timeout_milliseconds);
  ELSE
    RAISE 'the method of the webhook % must be GET or POST', TG_NAME;
  END IF;
  RETURN NEW;
END $$;

GRANT USAGE ON SCHEMA supabase_functions TO anon, authenticated, service_role;
GRANT USAGE ON SCHEMA net TO anon, authenticated, service_role, supabase_auth_admin, supabase_storage_admin, supabase_webhooks;
GRANT SELECT ON net._http_response TO service_role;
GRANT CONNECT ON DATABASE supabase TO supabase_webhooks;
GRANT EXECUTE ON FUNCTION net._excess TO supabase_webhooks;
GRANT SELECT, UPDATE, DELETE ON net.http_request_queue TO supabase_webhooks;
GRANT SELECT (created), INSERT, DELETE ON net._http_response TO supabase_webhooks;
COMMIT;
