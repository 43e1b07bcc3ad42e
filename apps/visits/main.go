// Counts visits in PostgreSQL.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgxpool"
)

func connect(ctx context.Context) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		return nil, err
	}
	// Far from the database, a connection serves only about 15 queries a second.
	config.MaxConns = max(config.MaxConns, 10)
	// By default, pgx closes a connection as soon as its visitor gives up. Once requests queue, each
	// new connection then goes to one that is about to give up, and none is ever served again.
	config.ConnConfig.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.DeadlineContextWatcherHandler{Conn: conn.Conn(), DeadlineDelay: 5 * time.Second}
	}
	return pgxpool.NewWithConfig(ctx, config)
}

func main() {
	ctx := context.Background()
	db, err := connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if len(os.Args) > 1 && os.Args[1] == "migrate" {
		if _, err := db.Exec(ctx, "CREATE TABLE IF NOT EXISTS visits (at timestamptz DEFAULT now()); CREATE INDEX IF NOT EXISTS by_time ON visits (at)"); err != nil {
			log.Fatal(err)
		}
		return
	}
	http.HandleFunc("/visits", func(w http.ResponseWriter, r *http.Request) {
		var count int
		var id string
		row := db.QueryRow(r.Context(), `WITH new AS (INSERT INTO visits DEFAULT VALUES RETURNING at)
			SELECT (SELECT count(*) + 1 FROM visits), extract(epoch FROM at)::text FROM new`)
		if err := row.Scan(&count, &id); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Visit-ID", id)
		fmt.Fprintf(w, "%d visits\n", count)
	})
	http.HandleFunc("/visits/last", func(w http.ResponseWriter, r *http.Request) {
		var last string
		if err := db.QueryRow(r.Context(), "SELECT coalesce(max(at)::text, 'never') FROM visits").Scan(&last); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintln(w, last)
	})
	log.Fatal(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
}
