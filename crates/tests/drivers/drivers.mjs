// Prints the cells of node-postgres. README.md describes the trials.
import pg from "pg";

const HOLDS_A_LOCK = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())";
const opened = [];

async function connect(settings) {
  const client = new pg.Client({ connectionString: process.env.DATABASE_URL, ...settings });
  await client.connect();
  opened.push(client);
  return client;
}

async function ask(client, text, ...values) {
  return (await client.query({ text, values, rowMode: "array" })).rows[0][0];
}

async function parameters() {
  const clients = await Promise.all([connect(), connect(), connect(), connect()]);
  let [holder, successor] = [await connect(), await connect()];
  await holder.query("BEGIN");
  for (let turn = 0; turn < 10; turn++) {
    const echoes = async (client, index) => (await ask(client, "SELECT $1::text", `${turn} ${index}`)) === `${turn} ${index}`;
    if ((await Promise.all(clients.map(echoes))).includes(false)) return false;
    await successor.query("BEGIN");
    await holder.query("COMMIT");
    [holder, successor] = [successor, holder];
  }
  return true;
}

async function setting() {
  const client = await connect();
  await client.query("SET statement_timeout = '77s'");
  return (await ask(client, "SHOW statement_timeout")) === "77s";
}

async function locks() {
  const [first, second] = [await connect(), await connect()];
  await first.query("SELECT pg_advisory_lock(1)");
  if ((await ask(second, "SELECT pg_try_advisory_lock(1)")) || !(await ask(first, HOLDS_A_LOCK))) return false;
  await first.end();
  await second.query("SELECT pg_advisory_lock(1)");
  return true;
}

async function listen() {
  const [listener, sender] = [await connect(), await connect()];
  let hasHeard = false;
  listener.on("notification", () => (hasHeard = true));
  await listener.query("LISTEN news");
  await sender.query("NOTIFY news");
  await listener.query("SELECT 1");
  return hasHeard;
}

async function timeoutAtLogin() {
  return (await ask(await connect({ statement_timeout: 77000 }), "SHOW statement_timeout")) === "77s";
}

const cells = [];
for (const trial of [parameters, setting, locks, listen, timeoutAtLogin]) {
  try {
    cells.push((await trial()) ? "yes" : "no");
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error;
    console.error(`node-postgres: ${error.message}`);
    cells.push("error");
  }
  await Promise.all(opened.splice(0).map((client) => client.end()));
}
console.log(cells.join(" | "));
