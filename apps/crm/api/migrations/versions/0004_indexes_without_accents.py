"""indexes without accents"""

from alembic import op

revision = "0004"
down_revision = "0003"

OLD = {
    "ix_accounts_name": "accounts USING gin (name gin_trgm_ops)",
    "ix_contacts_name": "contacts USING gin (name gin_trgm_ops)",
    "ix_contacts_email": "contacts USING gin (email gin_trgm_ops)",
    "ix_deals_title": "deals USING gin (title gin_trgm_ops)",
}
NEW = {
    "ix_accounts_search": "accounts USING gin (plain(name) gin_trgm_ops)",
    "ix_contacts_search": "contacts USING gin (plain(name || ' ' || email) gin_trgm_ops)",
    "ix_contacts_phone": "contacts USING gin (regexp_replace(phone, '[^0-9]', '', 'g') gin_trgm_ops)",
    "ix_deals_search": "deals USING gin (plain(title) gin_trgm_ops)",
    "ix_deals_board": "deals (stage, moved_at, id)",
}


def replace(old: dict[str, str], new: dict[str, str]) -> None:
    """Blocks no request. That takes several transactions, so each step can be repeated."""
    with op.get_context().autocommit_block():
        for name, definition in new.items():
            # A run that was cancelled leaves an invalid index.
            op.execute(f"DROP INDEX CONCURRENTLY IF EXISTS {name}")
            op.execute(f"CREATE INDEX CONCURRENTLY {name} ON {definition}")
        for name in old:
            op.execute(f"DROP INDEX CONCURRENTLY IF EXISTS {name}")
        # An index of an expression has no statistics before this.
        op.execute("ANALYZE accounts, contacts, deals")


def upgrade() -> None:
    """Serves searches that ignore accents, and the columns of the board."""
    replace(OLD, NEW)


def downgrade() -> None:
    """Brings the former indexes back."""
    replace(NEW, OLD)
