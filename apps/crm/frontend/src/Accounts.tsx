import { Avatar, Button, Group, Paper, SimpleGrid, Text, Title } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { Link, useNavigate } from "react-router";

import { AccountForm } from "./AccountForm";
import { type Account, euros } from "./api";
import { QueryState } from "./Failure";
import { useEditing } from "./kept";
import { usePages } from "./pages";

export function Accounts() {
  const navigate = useNavigate();
  const [adding, add] = useEditing<Account>("account");
  const { query, rows: accounts = [], more } = usePages<Account>("accounts");

  function close(saved?: Account) {
    add();
    if (saved) navigate(`/accounts/${saved.id}`);
  }
  return (
    <>
      <Group justify="space-between" mb="md">
        <Title order={2}>Accounts</Title>
        <Button leftSection={<IconPlus size={18} />} onClick={() => add({})}>
          Add account
        </Button>
      </Group>
      <QueryState query={query} />
      <SimpleGrid cols={{ base: 1, xs: 2, lg: 3 }} spacing="sm">
        {accounts.map((account) => (
          <Paper key={account.id} component={Link} to={`/accounts/${account.id}`} withBorder p="md" className="link">
            <Group wrap="nowrap">
              <Avatar name={account.name} color="initials" radius="md" />
              <div>
                <Text fw={600}>{account.name}</Text>
                <Text size="sm" c="dimmed">
                  {[account.industry, account.open_value > 0 && `${euros(account.open_value)} open`].filter(Boolean).join(" · ")}
                </Text>
              </div>
            </Group>
          </Paper>
        ))}
      </SimpleGrid>
      {more}
      {adding && <AccountForm account={{}} onClose={close} />}
    </>
  );
}
