-- Prints those of Supabase's schemas that a project has filled itself, so that they lack our function.
SELECT name FROM (VALUES ('realtime', 'realtime._emit'), ('vault', 'vault._decrypt')) ours (name, function)
WHERE to_regproc(function) IS NULL AND EXISTS (
    SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = to_regnamespace(name)
        AND classid <> 'pg_extension'::regclass);
