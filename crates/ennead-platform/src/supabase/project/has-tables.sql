-- Whether the database has tables other than those of Supabase's services and of extensions.
SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p')
    AND nspname !~ '^(pg_.*|information_schema|auth|storage|realtime|vault|net|supabase_(functions|migrations))$'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e')));
