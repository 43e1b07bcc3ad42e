"""cents and sign-outs"""

from alembic import op

revision = "0003"
down_revision = "0002"


def upgrade() -> None:
    """Rewrites no table, so that requests wait for it only briefly."""
    op.execute("CREATE EXTENSION IF NOT EXISTS unaccent")
    # An index needs an immutable function. After a change of unaccent's rules, run REINDEX.
    op.execute("CREATE FUNCTION plain(text) RETURNS text IMMUTABLE PARALLEL SAFE RETURN unaccent('unaccent', $1)")
    op.execute("""CREATE TABLE ended_sessions (
        id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
        created_at timestamptz NOT NULL DEFAULT now()
    )""")
    op.execute("ALTER TABLE deals ADD cents smallint NOT NULL DEFAULT 0")


def downgrade() -> None:
    """Removes all of that, and so the cents of each deal."""
    op.execute("ALTER TABLE deals DROP cents")
    op.execute("DROP TABLE ended_sessions")
    op.execute("DROP FUNCTION plain")
