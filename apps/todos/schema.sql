CREATE TABLE IF NOT EXISTS todos (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  text text NOT NULL CHECK (length(text) < 200)
);
ALTER TABLE todos ENABLE ROW LEVEL SECURITY;
DROP POLICY IF EXISTS everybody_reads ON todos;
CREATE POLICY everybody_reads ON todos FOR SELECT USING (true);
DROP POLICY IF EXISTS everybody_adds ON todos;
CREATE POLICY everybody_adds ON todos FOR INSERT WITH CHECK (true);
GRANT SELECT, INSERT ON todos TO anon, authenticated;
