// State that outlives its component: a visit to another page, a reload, and the end of the session. Each tab has its own.

import { useSyncExternalStore } from "react";

const kept = new Map<string, unknown>(JSON.parse(sessionStorage.getItem("kept") ?? "[]"));
const listeners = new Set<() => void>();

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function changed() {
  for (const listener of listeners) listener();
  try {
    sessionStorage.setItem("kept", JSON.stringify([...kept]));
  } catch {
    // Too large for the browser's storage. It is still in memory, and leaving the page asks first.
  }
}

// Setting `undefined` forgets the value.
export function useKept<Value>(key: string) {
  const value = useSyncExternalStore(subscribe, () => kept.get(key) as Value | undefined);
  function update(change: (old: Value | undefined) => Value | undefined) {
    const next = change(kept.get(key) as Value | undefined);
    if (next === undefined) kept.delete(key);
    else kept.set(key, next);
    changed();
  }
  return [value, update] as const;
}

// What somebody has typed, and not saved.
export const useDraft = <Value>(key: string) => useKept<Value>(`draft ${key}`);

export const hasDrafts = () => [...kept.keys()].some((key) => key.startsWith("draft "));

// The row whose form is open on this page.
export function useEditing<Row>(what: string) {
  const [row, update] = useKept<Partial<Row>>(`form ${location.pathname} ${what}`);
  return [row, (next?: Partial<Row>) => update(() => next)] as const;
}

// Forgets everything, unless it is this user's.
export function keepOnlyFor(email: string | null) {
  if (kept.get("user") === email) return;
  kept.clear();
  kept.set("user", email);
  changed();
}
