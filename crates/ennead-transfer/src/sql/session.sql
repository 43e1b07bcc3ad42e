-- Undoes the settings of a database or role that would change an answer, or cut the work short.
SET search_path = ''; SET standard_conforming_strings = on; SET client_min_messages = warning; SET row_security = off;
SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'; SET quote_all_identifiers = off;
SET TimeZone = UTC; SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex;
SET lc_monetary = 'C'; SET array_nulls = on; SET transform_null_equals = off; SET xmloption = content;
SELECT set_config(name, '0', false) FROM pg_settings
WHERE name IN ('statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout');
