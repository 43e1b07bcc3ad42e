-- The `Control` of the extension $1. pg_repack's script creates a schema for all its objects.
SELECT v.schema IS NOT NULL OR name = 'pg_repack' AS has_fixed_place, coalesce(v.requires, '{}') AS requires
FROM pg_available_extensions JOIN pg_available_extension_versions v USING (name)
WHERE name = $1 AND version = default_version
