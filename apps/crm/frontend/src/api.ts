// The api's answers, and how to ask for them.

export const STAGES = ["lead", "qualified", "proposal", "negotiation", "won", "lost"] as const;
export type Stage = (typeof STAGES)[number];
export type JobKind = "summary" | "score" | "follow_up";
export const ACTIVITY_KINDS = ["note", "call", "email", "meeting"] as const;
export type ActivityKind = (typeof ACTIVITY_KINDS)[number];

export type User = { name: string; email: string };
export type Account = { id: string; name: string; industry: string; website: string; open_value: number };
export type Contact = {
  id: string;
  account_id: string;
  account_name: string;
  name: string;
  title: string;
  email: string;
  phone: string;
};
export type Deal = {
  id: string;
  account_id: string;
  account_name: string;
  title: string;
  value: number;
  stage: Stage;
  moved_at: string;
};
export type Activity = { id: string; kind: ActivityKind; text: string; created_at: string; user_name: string };
export type Job = {
  id: string;
  kind: JobKind;
  state: "waiting" | "done" | "failed";
  finished_at: string | null;
  answer: string | null;
  error: string | null;
};
export type AccountPage = Account & {
  contacts: Contact[];
  deals: Deal[];
  activities: Activity[];
  activity_count: number;
  jobs: Job[];
  answers: Job[];
};
export type Total = { stage: Stage; count: number; value: number };
export type Board = { totals: Total[]; deals: Deal[] };
export type Found = { kind: "account" | "contact" | "deal"; account_id: string; title: string; detail: string; matches: number };

// Its message is for users. The status is 0 if there was no response.
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    // The reason for each field that was refused.
    readonly fields: Record<string, string> = {},
    // The row as it is now, if somebody else has changed it.
    readonly current?: Record<string, string | number>,
  ) {
    super(message);
  }
}

// Longer than a request waits for a failover of the database.
const TIMEOUT_MS = 40_000;

let lastWrite = -Infinity;

// Returns how old figures may be, in seconds, and still include what this tab has changed.
export const sinceLastWrite = () => Math.floor((performance.now() - lastWrite) / 1000);

export async function api<Answer>(method: string, path: string, body?: unknown): Promise<Answer> {
  // A second row would be a duplicate, whereas other requests can be repeated.
  const advice = method === "POST" && path !== "/session" ? "Look whether it has arrived, and if not, try again." : "Try again.";
  let response: Response;
  try {
    response = await fetch(`/api${path}`, {
      method,
      headers: body === undefined ? {} : { "Content-Type": "application/json" },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (response.ok) return response.status === 204 ? (undefined as Answer) : await response.json();
  } catch {
    throw new ApiError(0, navigator.onLine ? `The CRM does not answer. ${advice}` : "You are offline. Connect, and try again.");
  } finally {
    if (method !== "GET") lastWrite = performance.now();
  }

  const { status } = response;
  const { detail, current } = await response.json().catch(() => ({}));
  if (status === 413) throw new ApiError(status, "This is too much text. A note can have 20,000 characters.");
  if (status >= 500) throw new ApiError(status, `The CRM is not available right now. ${advice}`);
  if (Array.isArray(detail)) {
    const fields = Object.fromEntries(detail.map(({ loc, msg }) => [loc[1], msg]));
    const message = method === "GET" ? "There is nothing at this address. Check the link." : "Correct the marked fields.";
    throw new ApiError(status, message, fields);
  }
  throw new ApiError(status, detail ?? "The request was refused. Wait a minute, and try again.", {}, current);
}

const money = new Intl.NumberFormat("en", { style: "currency", currency: "EUR", trailingZeroDisplay: "stripIfInteger" });
export const euros = (value: number) => money.format(value);

const day = new Intl.DateTimeFormat("en", { day: "numeric", month: "short", year: "numeric" });
export const date = (when: string) => day.format(new Date(when));
