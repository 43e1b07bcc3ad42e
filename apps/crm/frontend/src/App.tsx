import { AppShell, Avatar, Center, Group, Loader, Menu, NavLink, Text, UnstyledButton } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconAddressBook, IconBuilding, IconLayoutKanban, IconLogout } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { lazy, Suspense } from "react";
import { Link, Navigate, Route, Routes, useLocation } from "react-router";

import { api, ApiError, type User } from "./api";
import { PageFailure, QueryState } from "./Failure";
import { hasDrafts, keepOnlyFor } from "./kept";
import { SearchBox } from "./SearchBox";
import { SignIn } from "./SignIn";

// The browser fetches a page's code when somebody opens the page.
const AccountView = lazy(async () => ({ default: (await import("./Account")).AccountView }));
const Accounts = lazy(async () => ({ default: (await import("./Accounts")).Accounts }));
const Contacts = lazy(async () => ({ default: (await import("./Contacts")).Contacts }));
const Pipeline = lazy(async () => ({ default: (await import("./Pipeline")).Pipeline }));

const PAGES = [
  { path: "/pipeline", label: "Pipeline", Icon: IconLayoutKanban },
  { path: "/accounts", label: "Accounts", Icon: IconBuilding },
  { path: "/contacts", label: "Contacts", Icon: IconAddressBook },
];

async function whoAmI(): Promise<User | null> {
  try {
    const user = await api<User>("GET", "/session");
    keepOnlyFor(user.email);
    return user;
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return null;
    throw error;
  }
}

export function App() {
  const me = useQuery({ queryKey: ["me"], queryFn: whoAmI, staleTime: Infinity });
  if (me.data === undefined) return <Center h="100dvh" children={<QueryState query={me} />} />;
  return me.data ? <Shell user={me.data} /> : <SignIn />;
}

function Shell({ user }: { user: User }) {
  const { pathname } = useLocation();
  return (
    <AppShell
      header={{ height: 56 }}
      footer={{ height: { base: 60, sm: 0 } }}
      navbar={{ width: 200, breakpoint: "sm", collapsed: { mobile: true } }}
      padding={{ base: "sm", sm: "lg" }}
    >
      <AppShell.Header px="md">
        <Group h="100%" justify="space-between" wrap="nowrap">
          <Group gap="xs" wrap="nowrap" w={{ sm: 184 }}>
            <img src={document.querySelector<HTMLLinkElement>("link[rel=icon]")!.href} width={28} alt="" />
            <Text fw={700} size="lg" visibleFrom="xs">
              CRM
            </Text>
          </Group>
          <SearchBox />
          <UserMenu user={user} />
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="sm">
        {PAGES.map(({ path, label, Icon }) => (
          <NavLink
            key={path}
            component={Link}
            to={path}
            label={label}
            leftSection={<Icon size={20} stroke={1.6} />}
            active={pathname.startsWith(path)}
            className="nav"
          />
        ))}
      </AppShell.Navbar>
      <AppShell.Footer hiddenFrom="sm">
        <Group h="100%" grow gap={0}>
          {PAGES.map(({ path, label, Icon }) => (
            <UnstyledButton key={path} component={Link} to={path} className="tab" data-active={pathname.startsWith(path) || undefined}>
              <Icon size={22} stroke={1.6} />
              {label}
            </UnstyledButton>
          ))}
        </Group>
      </AppShell.Footer>
      <AppShell.Main>
        <PageFailure key={pathname}>
          <Suspense fallback={<Loader />}>
            <Routes>
              <Route path="/pipeline" element={<Pipeline />} />
              <Route path="/accounts" element={<Accounts />} />
              <Route path="/accounts/:id" element={<AccountView />} />
              <Route path="/contacts" element={<Contacts />} />
              <Route path="*" element={<Navigate to="/pipeline" replace />} />
            </Routes>
          </Suspense>
        </PageFailure>
      </AppShell.Main>
    </AppShell>
  );
}

function UserMenu({ user }: { user: User }) {
  const queries = useQueryClient();
  const signOut = useMutation({
    mutationFn: () => api("DELETE", "/session"),
    onSuccess: () => {
      queries.setQueryData(["me"], null);
      queries.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== "me" });
      keepOnlyFor(null);
    },
    onError: ({ message }) => notifications.show({ color: "red", title: "You are still signed in", message }),
  });

  function leave() {
    if (!hasDrafts() || confirm("You have typed something that is not saved. Sign out anyway?")) signOut.mutate();
  }
  return (
    <Menu position="bottom-end">
      <Menu.Target>
        <UnstyledButton aria-label="Your account">
          <Avatar name={user.name} color="initials" />
        </UnstyledButton>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label>{user.email}</Menu.Label>
        <Menu.Item leftSection={<IconLogout size={16} />} onClick={leave}>
          Sign out
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
