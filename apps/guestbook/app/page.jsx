import { revalidatePath } from "next/cache";
import pg from "pg";

export const dynamic = "force-dynamic";

const db = new pg.Pool({ connectionString: process.env.DATABASE_URL });

async function sign(form) {
  "use server";
  await db.query("INSERT INTO guests (name) VALUES ($1)", [form.get("name")]);
  revalidatePath("/");
}

export default async function Page() {
  const { rows } = await db.query("SELECT id, name FROM guests ORDER BY id");
  return (
    <main>
      <ul>
        {rows.map(({ id, name }) => (
          <li key={id}>{name}</li>
        ))}
      </ul>
      <form action={sign}>
        <input name="name" aria-label="Name" required /> <button>Sign</button>
      </form>
    </main>
  );
}
