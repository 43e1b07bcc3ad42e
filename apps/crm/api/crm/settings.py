"""Configuration, all of it from the environment."""

import os
import sys


def required(name: str) -> str:
    """Returns the variable `name`, or ends the program with a message."""
    value = os.environ.get(name)
    if not value:
        sys.exit(f"{name} is not set. See apps/crm/api/README.md for the variables.")
    return value


DATABASE_URL = required("DATABASE_URL")
# A statement that is prepared already takes one round trip instead of two.
STATEMENT_CACHE_SIZE = int(os.environ.get("STATEMENT_CACHE_SIZE", "100"))
