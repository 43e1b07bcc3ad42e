"""pages"""

from alembic import op

revision = "0002"
down_revision = "0001"

TABLES = ["users", "accounts", "contacts", "deals", "activities", "jobs"]
ORDERS = {"accounts": "name", "contacts": "name", "deals": "moved_at"}


def upgrade() -> None:
    """Lets the database choose IDs, and find a page of a list without sorting the table."""
    # First, and in the order in which requests use the tables: otherwise, this could deadlock with the running version.
    for table in TABLES:
        op.execute(f"ALTER TABLE {table} ALTER id SET DEFAULT gen_random_uuid()")
    for table, column in ORDERS.items():
        op.create_index(f"ix_{table}_order", table, [column, "id"])


def downgrade() -> None:
    """Removes both again."""
    for table in TABLES:
        op.execute(f"ALTER TABLE {table} ALTER id DROP DEFAULT")
    for table in ORDERS:
        op.drop_index(f"ix_{table}_order")
