-- The tables exist once the service for authentication has run.
DO $$ BEGIN
  IF to_regclass('auth.sessions') IS NOT NULL THEN
    DELETE FROM auth.refresh_tokens;
    DELETE FROM auth.sessions;
  END IF;
END $$;
