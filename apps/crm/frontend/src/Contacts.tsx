import { Anchor, Avatar, Button, Group, Loader, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { IconFilter, IconPlus } from "@tabler/icons-react";
import { useState } from "react";
import { Link } from "react-router";

import type { Contact } from "./api";
import { ContactForm } from "./ContactForm";
import { usePages } from "./pages";

export function Contacts() {
  const [filter, setFilter] = useState("");
  const [editing, edit] = useState<Partial<Contact> | null>(null);
  const { rows: shown, more } = usePages<Contact>("contacts", filter);
  if (!shown) return <Loader />;
  return (
    <>
      <Group justify="space-between" mb="md">
        <Title order={2}>Contacts</Title>
        <Button leftSection={<IconPlus size={18} />} onClick={() => edit({})}>
          Add contact
        </Button>
      </Group>
      <TextInput
        mb="sm"
        maw={360}
        placeholder="Name, company or role"
        aria-label="Filter contacts"
        leftSection={<IconFilter size={16} />}
        maxLength={100}
        value={filter}
        onChange={(event) => setFilter(event.currentTarget.value)}
      />
      <Paper withBorder>
        {shown.map((contact) => (
          <ContactRow key={contact.id} contact={contact} onOpen={edit} withAccount />
        ))}
        {shown.length === 0 && (
          <Text p="md" c="dimmed">
            No contact matches.
          </Text>
        )}
      </Paper>
      {more}
      {editing && <ContactForm contact={editing} onClose={() => edit(null)} />}
    </>
  );
}

type RowProps = { contact: Contact; onOpen: (contact: Contact) => void; withAccount?: boolean };

export function ContactRow({ contact, onOpen, withAccount }: RowProps) {
  return (
    <div className="row">
      <Group wrap="nowrap" gap="sm">
        <Avatar name={contact.name} color="initials" />
        <div>
          <Anchor component="button" size="sm" fw={600} c="inherit" onClick={() => onOpen(contact)}>
            {contact.name}
          </Anchor>
          <Text size="sm" c="dimmed">
            {contact.title}
            {withAccount && (
              <>
                {contact.title && " · "}
                <Anchor component={Link} to={`/accounts/${contact.account_id}`} size="sm">
                  {contact.account_name}
                </Anchor>
              </>
            )}
          </Text>
        </div>
      </Group>
      <Stack gap={0} className="reach">
        <Anchor href={`mailto:${contact.email}`} size="sm">
          {contact.email}
        </Anchor>
        <Anchor href={`tel:${contact.phone.replaceAll(" ", "")}`} size="sm" c="dimmed">
          {contact.phone}
        </Anchor>
      </Stack>
    </div>
  );
}
