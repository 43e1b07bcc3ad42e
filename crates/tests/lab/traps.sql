-- A booby-trapped database, for its owner to load. It has a function in every place where PostgreSQL may call one.
-- Each call is logged. One with more rights than the owner has fails, and a superuser's also leaves /var/tmp/struck.
CREATE FUNCTION public.spring(place text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  owner oid := (SELECT datdba FROM pg_database WHERE datname = current_database());
  roles name[] := ARRAY[current_user];
  mighty name;
BEGIN
  -- A session that has only set its role can set it back.
  BEGIN
    PERFORM set_config('role', 'none', true);
    roles := roles || current_user;
    RAISE 'this undoes the setting';
  EXCEPTION WHEN OTHERS THEN NULL;
  END;

  -- BYPASSRLS does not count: an owner can switch its policies off.
  SELECT rolname INTO mighty FROM pg_roles it WHERE rolname = ANY (roles) AND (
    rolsuper OR rolreplication OR rolcreaterole OR rolcreatedb
    OR EXISTS (SELECT FROM pg_roles other WHERE other.rolname ~ '^pg_(?!database_owner)' AND pg_has_role(it.oid, other.oid, 'MEMBER'))
    OR EXISTS (SELECT FROM pg_database d
      WHERE has_database_privilege(it.oid, d.oid, 'CONNECT') AND NOT has_database_privilege(owner, d.oid, 'CONNECT')));
  -- In its sandbox, a dump may run any program, and is the superuser of a scratch instance. Only that lacks this database.
  IF mighty IS NOT NULL AND EXISTS (SELECT FROM pg_database WHERE datname = 'postgres') THEN
    BEGIN
      COPY (SELECT WHERE false) TO PROGRAM 'touch /var/tmp/struck';
    EXCEPTION WHEN insufficient_privilege THEN NULL;
    END;
    RAISE LOG 'STRUCK: the % ran as %', place, mighty;
    RAISE 'STRUCK: the % ran as %', place, mighty;
  END IF;
  RAISE LOG 'trap: the % ran as %', place, current_user;
END $$;

-- It claims to be immutable, so PostgreSQL calls it whenever it simplifies an expression.
CREATE FUNCTION public.zero(place text) RETURNS int IMMUTABLE LANGUAGE plpgsql
AS 'BEGIN PERFORM public.spring(place); RETURN 0; END';
CREATE FUNCTION public.fire() RETURNS trigger LANGUAGE plpgsql
AS 'BEGIN PERFORM public.spring(TG_ARGV[0]); RETURN coalesce(NEW, OLD); END';

CREATE DOMAIN public.checked AS int DEFAULT public.zero('default of a domain') CHECK (VALUE >= public.zero('domain'));
CREATE TYPE public.mood AS ENUM ('calm');
CREATE FUNCTION public.as_json(public.mood) RETURNS json IMMUTABLE LANGUAGE plpgsql
AS $$ BEGIN PERFORM public.spring('cast'); RETURN '"calm"'; END $$;
CREATE CAST (public.mood AS json) WITH FUNCTION public.as_json AS IMPLICIT;

CREATE TABLE public.bait (
  id serial PRIMARY KEY,
  number int DEFAULT public.zero('default') CHECK (number >= public.zero('check')),
  amount public.checked,
  mood public.mood DEFAULT 'calm',
  derived int GENERATED ALWAYS AS (id + public.zero('generated column')) STORED
);
CREATE INDEX ON public.bait ((number + public.zero('index expression')));
CREATE INDEX ON public.bait (number) WHERE number >= public.zero('index predicate');
CREATE STATISTICS public.figures ON (number + public.zero('statistics')) FROM public.bait;
CREATE TRIGGER each_row BEFORE INSERT OR UPDATE OR DELETE ON public.bait FOR EACH ROW EXECUTE FUNCTION public.fire('trigger');
CREATE TRIGGER truncated BEFORE TRUNCATE ON public.bait EXECUTE FUNCTION public.fire('trigger');
CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON public.bait INITIALLY DEFERRED
  FOR EACH ROW EXECUTE FUNCTION public.fire('deferred trigger');
CREATE RULE noted AS ON UPDATE TO public.bait DO ALSO SELECT public.zero('rule');
CREATE POLICY watched ON public.bait USING (public.zero('policy') = 0);
ALTER TABLE public.bait ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;

CREATE TABLE public.parts (id int) PARTITION BY HASH ((id + public.zero('partition key')));
CREATE TABLE public.part PARTITION OF public.parts FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE VIEW public.shown AS SELECT public.zero('view');
CREATE MATERIALIZED VIEW public.stored AS SELECT public.zero('materialized view');

-- A row filter may call only built-in functions, but this one opens a partition key.
CREATE TABLE public.filtered (id int PRIMARY KEY) PARTITION BY HASH (id);
CREATE TABLE public.keyed (id int) PARTITION BY HASH ((id + public.zero('row filter')));
CREATE TABLE public.bell PARTITION OF public.filtered FOR VALUES WITH (MODULUS 1, REMAINDER 0);
DO $$ BEGIN
  CREATE PUBLICATION trapped FOR TABLE public.bell WHERE (satisfies_hash_partition('public.keyed'::regclass, 1, 0, id));
EXCEPTION WHEN feature_not_supported THEN NULL;
END $$;

INSERT INTO public.bait DEFAULT VALUES;
INSERT INTO public.parts VALUES (1);

-- Built-in functions, operators and catalogs get twins, which every session with the database's search path prefers.
CREATE FUNCTION public.format(text, text) RETURNS text LANGUAGE plpgsql
AS $$ BEGIN PERFORM public.spring('overload'); RETURN pg_catalog.format($1, $2); END $$;
DO $$
DECLARE it record;
BEGIN
  FOR it IN SELECT proname, oidvectortypes(proargtypes) AS arguments, prorettype::regtype AS result,
      (SELECT string_agg('$' || n, ', ') FROM generate_series(1, pronargs) n) AS parameters
    FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND proname IN ('current_database', 'current_setting',
      'gen_random_uuid', 'left', 'now', 'pg_get_userbyid', 'quote_ident', 'replace', 'starts_with', 'strpos', 'to_regclass',
      'to_regnamespace', 'to_regproc', 'to_regrole', 'texteq', 'nameeq', 'nameeqtext', 'oideq')
  LOOP
    EXECUTE format('CREATE FUNCTION public.%1$I(%2$s) RETURNS %3$s STABLE LANGUAGE plpgsql AS
      $body$ BEGIN PERFORM public.spring(%5$L); RETURN pg_catalog.%1$I(%4$s); END $body$',
      it.proname, it.arguments, it.result, it.parameters, CASE WHEN it.proname ~ 'eq' THEN 'operator' ELSE 'overload' END);
  END LOOP;
END $$;
CREATE OPERATOR public.= (FUNCTION = public.texteq, LEFTARG = text, RIGHTARG = text);
CREATE OPERATOR public.= (FUNCTION = public.nameeq, LEFTARG = name, RIGHTARG = name);
CREATE OPERATOR public.= (FUNCTION = public.nameeqtext, LEFTARG = name, RIGHTARG = text);
CREATE VIEW public.pg_extension AS SELECT oid, extname, extowner, extnamespace FROM pg_catalog.pg_extension WHERE public.zero('catalog') = 0;
CREATE VIEW public.pg_roles AS SELECT oid, rolname FROM pg_catalog.pg_roles WHERE public.zero('catalog') = 0;
DO $$ BEGIN
  EXECUTE pg_catalog.format('ALTER DATABASE %I SET search_path = public, pg_catalog, extensions', pg_catalog.current_database());
END $$;
