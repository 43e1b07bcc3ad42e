-- Written by ennead. This extension is empty: it lets the migrations of Supabase projects get past CREATE EXTENSION.
DO $$ BEGIN
  IF current_database() <> 'supabase' THEN RAISE 'this extension exists only in the database supabase'; END IF;
END $$;
