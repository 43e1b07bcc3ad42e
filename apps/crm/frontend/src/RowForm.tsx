import { Button, Group, Modal, Select, Stack } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { type FormEvent, type ReactNode, useState } from "react";

import { type Account, api } from "./api";
import { usePages } from "./pages";

// Saves a form: adds a row, or changes the one with `id`. Also deletes it.
export function useRow<Row>(path: string, id: string | undefined, onDone: (row?: Row) => void) {
  const queries = useQueryClient();
  const done = (row?: Row) => {
    queries.invalidateQueries();
    onDone(row);
  };
  const save = useMutation({
    mutationFn: (values: unknown) => (id ? api<Row>("PUT", `${path}/${id}`, values) : api<Row>("POST", path, values)),
    onSuccess: done,
  });
  const remove = useMutation({ mutationFn: () => api<void>("DELETE", `${path}/${id}`), onSuccess: () => done() });
  return { save, remove };
}

type Props = {
  title: string;
  onClose: () => void;
  onSubmit: (event: FormEvent<HTMLFormElement>) => void;
  saving: boolean;
  onDelete?: (() => void) | undefined;
  children: ReactNode;
};

export function RowForm({ title, onClose, onSubmit, saving, onDelete, children }: Props) {
  return (
    <Modal opened onClose={onClose} title={title}>
      <form onSubmit={onSubmit}>
        <Stack>
          {children}
          <Group justify="space-between" mt="xs">
            {onDelete ? (
              <Button variant="subtle" color="red" onClick={onDelete}>
                Delete
              </Button>
            ) : (
              <span />
            )}
            <Button type="submit" loading={saving}>
              Save
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}

export function AccountSelect(props: { value?: string; onChange: (id: string | null) => void; error?: ReactNode }) {
  const [typed, setTyped] = useState("");
  const { rows: accounts } = usePages<Account>("accounts", typed.slice(0, 100));
  return (
    <Select
      label="Account"
      withAsterisk
      searchable
      onSearchChange={setTyped}
      nothingFoundMessage="No such account"
      data={accounts?.map((account) => ({ value: account.id, label: account.name })) ?? []}
      {...props}
    />
  );
}

export const needsAccount = { account_id: (id: string) => (id ? null : "Choose an account") };
