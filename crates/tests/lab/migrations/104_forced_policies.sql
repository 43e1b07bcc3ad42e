-- Row-level security hides no row from a migration.
CREATE TABLE deals (stage text);
ALTER TABLE deals ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
INSERT INTO deals VALUES ('old');
UPDATE deals SET stage = 'new';
DO $$ BEGIN ASSERT (TABLE deals) = 'new'; END $$;
