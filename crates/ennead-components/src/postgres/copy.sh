# shellcheck shell=sh
# Prints the program that copies the database, its seconds, the bytes that it wrote and, if known, the KiB to copy.
pid=$(pgrep --ns $$ --nslist pid --oldest --exact --uid postgres 'pg_basebackup|pg_rewind') || exit 0
ps -o comm=,etimes= -p "$pid"
sed -n 's/^wchar: //p' "/proc/$pid/io"
journalctl --quiet --output cat --lines 1 "_PID=$pid" | sed -n 's|^ *[0-9]*/\([0-9]*\) kB.*|\1|p'
