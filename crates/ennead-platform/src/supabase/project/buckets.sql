-- Creates the buckets in the JSON array $1. Those that exist get the settings that it has.
MERGE INTO storage.buckets existing
USING json_to_recordset($1::json) wanted (name text, public bool, file_size_limit int8, allowed_mime_types text[])
ON existing.id = wanted.name
WHEN NOT MATCHED THEN INSERT (id, name, public, file_size_limit, allowed_mime_types)
    VALUES (wanted.name, wanted.name, coalesce(wanted.public, false), wanted.file_size_limit, wanted.allowed_mime_types)
WHEN MATCHED AND (existing.public, existing.file_size_limit, existing.allowed_mime_types) IS DISTINCT FROM (
        coalesce(wanted.public, existing.public), coalesce(wanted.file_size_limit, existing.file_size_limit),
        coalesce(wanted.allowed_mime_types, existing.allowed_mime_types))
    THEN UPDATE SET public = coalesce(wanted.public, existing.public),
        file_size_limit = coalesce(wanted.file_size_limit, existing.file_size_limit),
        allowed_mime_types = coalesce(wanted.allowed_mime_types, existing.allowed_mime_types)
