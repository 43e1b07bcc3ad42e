import { Anchor, Avatar, Button, Group, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { IconFilter, IconPlus } from "@tabler/icons-react";
import { useState } from "react";
import { Link } from "react-router";

import type { Contact } from "./api";
import { ContactForm } from "./ContactForm";
import { QueryState } from "./Failure";
import { useEditing } from "./kept";
import { usePages } from "./pages";

export function Contacts() {
  const [filter, setFilter] = useState("");
  const [editing, edit] = useEditing<Contact>("contact");
  const { query, rows: shown = [], more } = usePages<Contact>("contacts", filter);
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
      <QueryState query={query} />
      <Paper withBorder>
        {shown.map((contact) => (
          <ContactRow key={contact.id} contact={contact} onOpen={edit} withAccount />
        ))}
        {query.isSuccess && shown.length === 0 && (
          <Text p="md" c="dimmed">
            No contact matches.
          </Text>
        )}
      </Paper>
      {more}
      {editing && <ContactForm contact={editing} onClose={() => edit()} />}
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
        {contact.email && (
          <Anchor href={`mailto:${encodeURIComponent(contact.email).replace("%40", "@")}`} size="sm">
            {contact.email}
          </Anchor>
        )}
        {contact.phone && (
          <Anchor href={`tel:${contact.phone.replaceAll(" ", "")}`} size="sm" c="dimmed">
            {contact.phone}
          </Anchor>
        )}
      </Stack>
    </div>
  );
}
