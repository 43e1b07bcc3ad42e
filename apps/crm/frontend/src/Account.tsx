import { Alert, Anchor, Badge, Button, Grid, Group, Paper, Stack, Text, Title } from "@mantine/core";
import { IconPencil, IconPlus } from "@tabler/icons-react";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useNavigate, useParams } from "react-router";

import { AccountForm } from "./AccountForm";
import { type Account, type AccountPage, api, type Contact, type Deal, euros } from "./api";
import { Assistant } from "./Assistant";
import { ContactForm } from "./ContactForm";
import { ContactRow } from "./Contacts";
import { DealForm } from "./DealForm";
import { QueryState } from "./Failure";
import { History } from "./History";
import { useDraft, useEditing } from "./kept";
import { COLORS } from "./Pipeline";

const ACTIVITIES = 100;

export function AccountView() {
  const { id = "" } = useParams();
  const navigate = useNavigate();
  const [editing, edit] = useEditing<Account>("account");
  const [activities, setActivities] = useState(ACTIVITIES);
  const query = useQuery({
    queryKey: ["account", id, activities],
    queryFn: () => api<AccountPage>("GET", `/accounts/${encodeURIComponent(id)}?activities=${activities}`),
    placeholderData: keepPreviousData,
    // An agent is at work: its answer appears by itself.
    refetchInterval: ({ state }) => (state.data?.jobs.some((job) => job.state === "waiting") ? 1_000 : false),
  });
  const account = query.data;
  const [note, updateNote] = useDraft<string>(`activity ${id}`);
  const discardNote = () => updateNote(() => undefined);

  function leave() {
    discardNote();
    navigate("/accounts");
  }

  if (!account)
    return (
      <>
        <QueryState query={query} />
        {query.error && note && (
          <Alert title="Your note is not saved">
            <Text className="typed" size="sm" dir="auto" children={note} />
            <Button mt="xs" size="xs" variant="default" onClick={discardNote} children="Discard" />
          </Alert>
        )}
      </>
    );
  const site = account.website.replace(/^https?:\/\//i, "");
  return (
    <>
      <QueryState query={query} />
      <Group justify="space-between">
        <Title order={2}>{account.name}</Title>
        <Button variant="default" size="xs" leftSection={<IconPencil size={14} />} onClick={() => edit({})}>
          Edit
        </Button>
      </Group>
      <Text c="dimmed" mb="md">
        {account.industry}
        {account.industry && account.website && " · "}
        {site && (
          <Anchor href={site === account.website ? `https://${site}` : account.website} target="_blank" rel="noreferrer">
            {site}
          </Anchor>
        )}
      </Text>
      <Grid gap="md">
        <Grid.Col span={{ base: 12, md: 7 }}>
          <Stack>
            <Assistant account={account} />
            <History account={account} onMore={() => setActivities(activities + ACTIVITIES)} />
          </Stack>
        </Grid.Col>
        <Grid.Col span={{ base: 12, md: 5 }}>
          <Stack>
            <Deals account={account} />
            <People account={account} />
          </Stack>
        </Grid.Col>
      </Grid>
      {editing && <AccountForm account={account} onClose={() => edit()} onDeleted={leave} />}
    </>
  );
}

function Deals({ account }: { account: AccountPage }) {
  const [editing, edit] = useEditing<Deal>("deal");
  return (
    <Paper withBorder>
      <Group justify="space-between" p="md" pb="xs">
        <Title order={4}>Deals</Title>
        <Button size="compact-sm" variant="subtle" leftSection={<IconPlus size={14} />} onClick={() => edit(within(account))}>
          Add
        </Button>
      </Group>
      {account.deals.map((deal) => (
        <div className="row" key={deal.id}>
          <div>
            <Anchor component="button" size="sm" fw={600} c="inherit" display="block" onClick={() => edit(deal)}>
              {deal.title}
            </Anchor>
            <Badge size="sm" variant="light" color={COLORS[deal.stage]}>
              {deal.stage}
            </Badge>
          </div>
          <Text size="sm" fw={500}>
            {euros(deal.value)}
          </Text>
        </div>
      ))}
      {account.deals.length === 0 && <Empty>No deals yet.</Empty>}
      {editing && <DealForm deal={editing} onClose={() => edit()} />}
    </Paper>
  );
}

function People({ account }: { account: AccountPage }) {
  const [editing, edit] = useEditing<Contact>("contact");
  return (
    <Paper withBorder>
      <Group justify="space-between" p="md" pb="xs">
        <Title order={4}>Contacts</Title>
        <Button size="compact-sm" variant="subtle" leftSection={<IconPlus size={14} />} onClick={() => edit(within(account))}>
          Add
        </Button>
      </Group>
      {account.contacts.map((contact) => (
        <ContactRow key={contact.id} contact={contact} onOpen={edit} />
      ))}
      {account.contacts.length === 0 && <Empty>Nobody yet.</Empty>}
      {editing && <ContactForm contact={editing} onClose={() => edit()} />}
    </Paper>
  );
}

const within = (account: Account) => ({ account_id: account.id, account_name: account.name });

function Empty({ children }: { children: string }) {
  return (
    <Text size="sm" c="dimmed" px="md" pb="md">
      {children}
    </Text>
  );
}
