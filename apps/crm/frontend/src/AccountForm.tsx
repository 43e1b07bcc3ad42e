import { TextInput } from "@mantine/core";

import type { Account } from "./api";
import { useRow } from "./row";
import { RowForm } from "./RowForm";

type Props = { account: Partial<Account>; onClose: (saved?: Account) => void; onDeleted?: () => void };

// Changes an account; adds one when `account` has no id.
export function AccountForm({ account, onClose, onDeleted }: Props) {
  const { name = "", industry = "", website = "" } = account;
  const row = useRow({ path: "/accounts", id: account.id, stored: { name, industry, website }, onClose, onDeleted });
  return (
    <RowForm row={row} title={account.id ? "Edit account" : "Add account"} question={`Delete ${name} with all its deals, contacts and activities?`}>
      <TextInput label="Name" dir="auto" required data-autofocus {...row.field("name")} />
      <TextInput label="Industry" dir="auto" {...row.field("industry")} />
      <TextInput label="Website" inputMode="url" placeholder="www.example.com" {...row.field("website")} />
    </RowForm>
  );
}
