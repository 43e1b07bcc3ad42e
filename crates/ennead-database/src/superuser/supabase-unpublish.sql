-- Takes each table with a row filter out of its publication: without the filter, hidden rows would be published.

-- The names of those tables, until a deploy has shown them.
CREATE TABLE IF NOT EXISTS pg_ennead.unpublished (name text NOT NULL);

DO $$
DECLARE it record;
BEGIN
  FOR it IN SELECT pubname, prrelid::regclass::text AS name
    FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE prqual IS NOT NULL
  LOOP
    EXECUTE format('ALTER PUBLICATION %I DROP TABLE ONLY %s', it.pubname, it.name);
    INSERT INTO pg_ennead.unpublished VALUES (format('%s in %I', it.name, it.pubname));
  END LOOP;

  -- The owner may have given those names to other objects meanwhile.
  IF EXISTS (SELECT FROM pg_publication_rel WHERE prqual IS NOT NULL) THEN
    RAISE 'a publication has changed while its row filters were removed: try again';
  END IF;
END $$;
