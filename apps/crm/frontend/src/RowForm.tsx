import { Alert, Button, Group, Modal, Select, Stack, Text } from "@mantine/core";
import { type FormEvent, type ReactNode, useState } from "react";

import type { Account } from "./api";
import { useKept } from "./kept";
import { usePages } from "./pages";
import { refusal } from "./row";

type Action = { mutate: () => void; reset: () => void; isPending: boolean; error: Error | null };
type Props = {
  row: { id: string | undefined; save: Action; remove: Action; close: () => void; problem: string | undefined; isDirty: boolean };
  title: string;
  // Asked before the row is deleted.
  question: string;
  children: ReactNode;
};

export function RowForm({ row, title, question, children }: Props) {
  const { save, remove } = row;
  const [asking, ask] = useState<"Delete" | "Discard" | null>(null);
  const isBusy = save.isPending || remove.isPending;

  function submit(event: FormEvent) {
    event.preventDefault();
    remove.reset();
    save.mutate();
  }

  function leave() {
    if (isBusy) return;
    if (row.isDirty) ask("Discard");
    else row.close();
  }

  return (
    <Modal opened onClose={leave} title={title} closeButtonProps={{ "aria-label": "Close" }}>
      <form onSubmit={submit}>
        <Stack>
          {/* What is typed during a save would be lost when the form closes. */}
          <Stack inert={isBusy}>{children}</Stack>
          {row.problem && !isBusy && <Alert color="red" title="Not saved" children={row.problem} />}
          {remove.error && <Alert color="red" title="Not deleted" children={remove.error.message} />}
          {asking ? (
            <Group key="question" justify="flex-end" mt="xs">
              <Text size="sm" fw={600} w="100%" role="alert">
                {asking === "Delete" ? question : "Your changes are not saved."}
              </Text>
              <Button variant="default" autoFocus onClick={() => ask(null)}>
                {asking === "Delete" ? "Keep" : "Keep editing"}
              </Button>
              <Button color="red" loading={remove.isPending} onClick={() => (asking === "Delete" ? remove.mutate() : row.close())}>
                {asking}
              </Button>
            </Group>
          ) : (
            <Group key="actions" justify={row.id ? "space-between" : "flex-end"} mt="xs">
              {row.id && (
                <Button variant="subtle" color="red" onClick={() => ask("Delete")}>
                  Delete
                </Button>
              )}
              <Button type="submit" loading={save.isPending}>
                Save
              </Button>
            </Group>
          )}
        </Stack>
      </form>
    </Modal>
  );
}

type SelectProps = { value: string; onChange: (id: string | null) => void; error: ReactNode; first: Partial<Account> };

// `first` is the account that the row had when its form was opened.
export function AccountSelect({ first, value, onChange, error }: SelectProps) {
  const [typed, setTyped] = useState("");
  const [chosen, choose] = useKept<Partial<Account>>("chosen account");
  const current = [first, chosen].find((account) => account?.id === value);
  const { query, rows = [] } = usePages<Account>("accounts", typed === current?.name ? "" : typed.slice(0, 100));
  // The chosen account need not be on the page that was loaded.
  const accounts = current && !rows.some(({ id }) => id === value) ? [current, ...rows] : rows;
  return (
    <Select
      label="Account"
      withAsterisk
      searchable
      allowDeselect={false}
      onSearchChange={setTyped}
      // Enter chooses an option. It must not save the form with the former account.
      onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
      // The api has filtered them, and ignores accents.
      filter={({ options }) => options}
      nothingFoundMessage={query.error?.message ?? "No such account"}
      description={query.hasNextPage && "Type a name to find others"}
      data={accounts.map(({ id = "", name = "" }) => ({ value: id, label: name }))}
      value={value || null}
      onChange={(id, option) => {
        choose(() => ({ id: id ?? "", name: option?.label ?? "" }));
        onChange(id);
      }}
      error={error}
    />
  );
}

export function needsAccount<Values extends { account_id: string }>(values: Values) {
  if (!values.account_id) throw refusal("account_id", "Choose an account.");
  return values;
}

export const showAccount = (name: string, row: { account_name: string }) => (name === "account_id" ? row.account_name : undefined);
