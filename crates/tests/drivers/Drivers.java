import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.postgresql.PGConnection;

/** Prints the cells of JDBC. README.md describes the trials. */
class Drivers {
    static final String HOLDS_A_LOCK = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())";
    static final List<Connection> opened = new ArrayList<>();

    /** Takes the end of the URL, such as "&name=value". */
    static Connection connect(String query) throws SQLException {
        var env = System.getenv();
        var url = "jdbc:postgresql://%s:%s/%s?sslmode=verify-full&sslrootcert=%s"
                .formatted(env.get("PGHOST"), env.get("PGPORT"), env.get("PGDATABASE"), env.get("PGSSLROOTCERT"));
        var client = DriverManager.getConnection(url + query, env.get("PGUSER"), env.get("PGPASSWORD"));
        opened.add(client);
        return client;
    }

    static String ask(Connection client, String sql, String... values) throws SQLException {
        try (var statement = client.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) statement.setString(i + 1, values[i]);
            if (!statement.execute()) return null;
            var rows = statement.getResultSet();
            rows.next();
            return rows.getString(1);
        }
    }

    static boolean parameters() throws Exception {
        var clients = List.of(connect(""), connect(""), connect(""), connect(""));
        var holders = List.of(connect(""), connect(""));
        ask(holders.get(0), "BEGIN");
        for (int turn = 0; turn < 10; turn++) {
            var echoes = new ArrayList<FutureTask<Boolean>>();
            for (var client : clients) {
                var sent = turn + " " + echoes.size();
                echoes.add(new FutureTask<>(() -> sent.equals(ask(client, "SELECT ?::text", sent))));
            }
            echoes.forEach(Thread::startVirtualThread);
            for (var echo : echoes) if (!echo.get()) return false;
            ask(holders.get((turn + 1) % 2), "BEGIN");
            ask(holders.get(turn % 2), "COMMIT");
        }
        return true;
    }

    static boolean setting() throws SQLException {
        var client = connect("");
        ask(client, "SET statement_timeout = '77s'");
        return ask(client, "SHOW statement_timeout").equals("77s");
    }

    static boolean locks() throws SQLException {
        Connection first = connect(""), second = connect("");
        ask(first, "SELECT pg_advisory_lock(1)");
        if (ask(second, "SELECT pg_try_advisory_lock(1)").equals("t") || !ask(first, HOLDS_A_LOCK).equals("t")) return false;
        first.close();
        ask(second, "SELECT pg_advisory_lock(1)");
        return true;
    }

    static boolean listen() throws SQLException {
        Connection listener = connect(""), sender = connect("");
        ask(listener, "LISTEN news");
        ask(sender, "NOTIFY news");
        ask(listener, "SELECT 1");
        return listener.unwrap(PGConnection.class).getNotifications().length > 0;
    }

    static boolean timeoutAtLogin() throws SQLException {
        return ask(connect("&options=-c%20statement_timeout=77000"), "SHOW statement_timeout").equals("77s");
    }

    static String cell(Callable<Boolean> trial) throws Exception {
        try {
            return trial.call() ? "yes" : "no";
        } catch (SQLException | ExecutionException error) {
            System.err.println("JDBC: " + error.getMessage());
            return "error";
        } finally {
            for (var client : opened) client.close();
            opened.clear();
        }
    }

    static void main() throws Exception {
        IO.println(String.join(" | ",
                cell(Drivers::parameters), cell(Drivers::setting), cell(Drivers::locks), cell(Drivers::listen), cell(Drivers::timeoutAtLogin)));
    }
}
