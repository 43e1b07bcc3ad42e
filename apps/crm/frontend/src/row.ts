// Adds, changes and deletes a row through a form.

import { useMutation, useQueryClient } from "@tanstack/react-query";
import type { ChangeEvent } from "react";

import { api, ApiError } from "./api";
import { useDraft } from "./kept";

type Fields = Record<string, string | number>;
// `problem` is what the last save has found. It must outlive a reload, like the text that it is about.
type Draft<Stored> = { was: Stored; typed: Partial<Stored>; problem?: { message: string; fields: Record<string, string> } };

type Options<Stored, Row> = {
  path: string;
  // Without an id, saving adds a row.
  id: string | undefined;
  stored: Stored;
  // Turns what was typed into what the api takes, or throws `refusal`.
  parse?: (values: Stored) => Stored;
  // How a message shows a colleague's value.
  show?: (name: string, current: Row) => string | undefined;
  onClose: (saved?: Row) => void;
  onDeleted?: (() => void) | undefined;
};

export const refusal = (name: string, reason: string) => new ApiError(422, "Correct the marked fields.", { [name]: reason });

export function useRow<Row, Stored extends Fields>({ path, id, stored, parse, show, onClose, onDeleted }: Options<Stored, Row>) {
  const queries = useQueryClient();
  const [draft, updateDraft] = useDraft<Draft<Stored>>(`${location.pathname} ${path}/${id ?? "new"}`);
  const { was, typed } = draft ?? { was: stored, typed: {} };
  const values: Stored = { ...was, ...typed };

  function close(saved?: Row) {
    updateDraft(() => undefined);
    onClose(saved);
  }

  // Sends only the fields that were edited, each with the value that it replaces.
  async function change(wanted: Stored): Promise<Row> {
    const names = Object.keys(typed);
    const pick = (from: Fields) => Object.fromEntries(names.map((name) => [name, from[name]]));
    try {
      const saved = await api<Fields>("PATCH", `${path}/${id}`, { ...pick(wanted), was: pick(was) });
      // During a deploy, the api may be older than this page, and ignore a field.
      if (names.every((name) => String(saved[name]).trim() === String(wanted[name]).trim())) return saved as Row;
      throw new ApiError(0, "The CRM is being updated. Try again in a minute.");
    } catch (error) {
      if (!(error instanceof ApiError && error.current)) throw error;
      const current = error.current;
      // An earlier attempt may have been stored, although its response was lost.
      if (names.every((name) => current[name] === wanted[name])) return current as Row;

      updateDraft((old) => old && { ...old, was: { ...old.was, ...pick(current) } });
      const others = names.filter((name) => current[name] !== was[name] && current[name] !== wanted[name]);
      const reasons = others.map((name) => [name, `Somebody else has changed this to “${show?.(name, current as Row) ?? current[name]}”.`]);
      throw new ApiError(409, `${error.message} Save again to keep your version.`, Object.fromEntries(reasons));
    }
  }

  const save = useMutation({
    mutationFn: async () => {
      const wanted = parse?.(values) ?? values;
      return id ? change(wanted) : api<Row>("POST", path, wanted);
    },
    onSuccess: (saved) => close(saved),
    onError(error) {
      if (!(error instanceof ApiError) || error.status === 401) return;
      updateDraft((old) => ({ was, typed, ...old, problem: { message: error.message, fields: error.fields } }));
    },
    onSettled: () => void queries.invalidateQueries(),
  });
  const remove = useMutation({
    mutationFn: () => api<void>("DELETE", `${path}/${id}`),
    onSuccess: () => {
      close();
      onDeleted?.();
    },
    onSettled: () => void queries.invalidateQueries(),
  });

  // Returns the props of an input.
  function field(name: keyof Stored & string) {
    return {
      value: String(values[name]),
      error: draft?.problem?.fields[name],
      onChange(input: ChangeEvent<HTMLInputElement | HTMLTextAreaElement> | string | null) {
        const text = typeof input === "string" ? input : (input?.currentTarget.value ?? "");
        updateDraft((old) => ({ was, ...old, typed: { ...old?.typed, [name]: text } as Partial<Stored> }));
      },
    };
  }

  return { id, values, field, save, remove, close, problem: draft?.problem?.message, isDirty: draft !== undefined };
}
