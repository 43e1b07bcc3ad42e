// Every connected client gets every message, whichever replica it is connected to.
import { createServer } from "node:http";
import pg from "pg";
import { WebSocketServer } from "ws";

const db = new pg.Client(process.env.DATABASE_URL);
db.on("error", (error) => {
  console.error(error);
  process.exit(1); // After its restart, it connects to the new primary.
});
await db.connect();
await db.query("LISTEN said");

const server = createServer((request, response) => response.end("Connect with a WebSocket.\n"));
const sockets = new WebSocketServer({ server });
db.on("notification", ({ payload }) => sockets.clients.forEach((client) => client.send(payload)));
sockets.on("connection", (socket) =>
  socket.on("message", (text) => db.query("SELECT pg_notify('said', $1)", [String(text)])),
);
server.listen(process.env.PORT);
process.on("SIGTERM", () => process.exit());
