DO $$ BEGIN EXECUTE format('GRANT SELECT ON %I TO anon', 'prices'); END $$;
