// Prints the cells of lib/pq or pgx, whichever the argument names. README.md describes the trials.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
	"golang.org/x/sync/errgroup"
)

const holdsALock = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())"

var (
	ctx    = context.Background()
	opened []*client
)

// A client is one connection. An error makes its methods panic, which ends the trial.
type client struct {
	pool     *sql.DB
	conn     *sql.Conn
	hasHeard bool
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// connect takes the end of the URL, such as "?name=value".
func connect(query string) *client {
	url, c := os.Getenv("DATABASE_URL")+query, &client{}
	var connector driver.Connector
	if os.Args[1] == "pq" {
		connector = pq.ConnectorWithNotificationHandler(must(pq.NewConnector(url)), func(*pq.Notification) { c.hasHeard = true })
	} else {
		config := must(pgx.ParseConfig(url))
		config.OnNotification = func(*pgconn.PgConn, *pgconn.Notification) { c.hasHeard = true }
		connector = stdlib.GetConnector(*config)
	}
	c.pool = sql.OpenDB(connector)
	c.conn = must(c.pool.Conn(ctx))
	opened = append(opened, c)
	return c
}

func (c *client) exec(text string) { must(c.conn.ExecContext(ctx, text)) }

func (c *client) ask(text string) (answer string) {
	must(0, c.conn.QueryRowContext(ctx, text).Scan(&answer))
	return answer
}

func (c *client) close() {
	c.conn.Close()
	c.pool.Close()
}

func parameters() bool {
	clients := [...]*client{connect(""), connect(""), connect(""), connect("")}
	holder, successor := connect(""), connect("")
	holder.exec("BEGIN")
	for turn := range 10 {
		var sent, received [len(clients)]string
		var queries errgroup.Group
		for i, c := range clients {
			sent[i] = fmt.Sprint(turn, i)
			queries.Go(func() error { return c.conn.QueryRowContext(ctx, "SELECT $1::text", sent[i]).Scan(&received[i]) })
		}
		must(0, queries.Wait())
		if received != sent {
			return false
		}
		successor.exec("BEGIN")
		holder.exec("COMMIT")
		holder, successor = successor, holder
	}
	return true
}

func setting() bool {
	c := connect("")
	c.exec("SET statement_timeout = '77s'")
	return c.ask("SHOW statement_timeout") == "77s"
}

func locks() bool {
	first, second := connect(""), connect("")
	first.exec("SELECT pg_advisory_lock(1)")
	if second.ask("SELECT pg_try_advisory_lock(1)") == "true" || first.ask(holdsALock) != "true" {
		return false
	}
	first.close()
	second.exec("SELECT pg_advisory_lock(1)")
	return true
}

func listen() bool {
	listener, sender := connect(""), connect("")
	listener.exec("LISTEN news")
	sender.exec("NOTIFY news")
	listener.exec("SELECT 1")
	return listener.hasHeard
}

func timeoutAtLogin() bool {
	return connect("?statement_timeout=77000").ask("SHOW statement_timeout") == "77s"
}

func cell(trial func() bool) (result string) {
	defer func() {
		if err := recover(); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
			result = "error"
		}
		for _, c := range opened {
			c.close()
		}
		opened = nil
	}()
	if trial() {
		return "yes"
	}
	return "no"
}

func main() {
	fmt.Println(strings.Join([]string{cell(parameters), cell(setting), cell(locks), cell(listen), cell(timeoutAtLogin)}, " | "))
}
