"""Opens connections with the first URL until one is refused, and then one with each other URL."""
import sys

import psycopg2

held = []
try:
    while True:
        held.append(psycopg2.connect(sys.argv[1], sslmode="require"))
except psycopg2.OperationalError as error:
    print(len(held), error)
for url in sys.argv[2:]:
    psycopg2.connect(url, sslmode="require").cursor().execute("SELECT")
