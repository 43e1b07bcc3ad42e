"""pages"""

import sqlalchemy as sa
from alembic import op

revision = "0002"
down_revision = "0001"

TABLES = ["users", "accounts", "contacts", "deals", "activities", "jobs"]
ORDERS = {"accounts": "name", "contacts": "name", "deals": "moved_at"}
# An entry of an index can have 2,704 bytes.
NAME_BYTES_MAX = 2600


def upgrade() -> None:
    """Lets the database choose IDs, and find a page of a list without sorting the table."""
    # First, and in the order in which requests use the tables: otherwise, this could deadlock with the running version.
    for table in TABLES:
        op.execute(f"ALTER TABLE {table} ALTER id SET DEFAULT gen_random_uuid()")
    for table in ("accounts", "contacts"):
        rows = sa.table(table, sa.column("id"), sa.column("name"))
        too_long = sa.select(rows.c.id).where(sa.func.octet_length(rows.c.name) > NAME_BYTES_MAX).limit(20)
        if ids := ", ".join(map(str, op.get_bind().scalars(too_long))):
            raise SystemExit(f"Shorten the names of these {table} to {NAME_BYTES_MAX} bytes, and deploy again: {ids}")
    for table, column in ORDERS.items():
        op.create_index(f"ix_{table}_order", table, [column, "id"])


def downgrade() -> None:
    """Removes both again."""
    for table in TABLES:
        op.execute(f"ALTER TABLE {table} ALTER id DROP DEFAULT")
    for table in ORDERS:
        op.drop_index(f"ix_{table}_order")
