import { TextInput } from "@mantine/core";

import type { Contact } from "./api";
import { useRow } from "./row";
import { AccountSelect, needsAccount, RowForm, showAccount } from "./RowForm";

// Changes a contact; adds one when `contact` has no id.
export function ContactForm({ contact, onClose }: { contact: Partial<Contact>; onClose: () => void }) {
  const { account_id = "", account_name = "", name = "", title = "", email = "", phone = "" } = contact;
  const stored = { account_id, name, title, email, phone };
  const row = useRow({ path: "/contacts", id: contact.id, stored, parse: needsAccount, show: showAccount, onClose });
  return (
    <RowForm row={row} title={contact.id ? "Edit contact" : "Add contact"} question={`Delete ${name}?`}>
      <TextInput label="Name" dir="auto" required data-autofocus {...row.field("name")} />
      <AccountSelect first={{ id: account_id, name: account_name }} {...row.field("account_id")} />
      <TextInput label="Role" dir="auto" {...row.field("title")} />
      <TextInput label="Email" type="email" {...row.field("email")} />
      <TextInput label="Phone" type="tel" {...row.field("phone")} />
    </RowForm>
  );
}
