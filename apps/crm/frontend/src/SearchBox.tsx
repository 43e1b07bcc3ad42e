import { Combobox, Group, Loader, Text, TextInput, useCombobox } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { IconAddressBook, IconBriefcase, IconBuilding, IconSearch } from "@tabler/icons-react";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useNavigate } from "react-router";

import { api, type Found } from "./api";

const ICONS = { account: IconBuilding, contact: IconAddressBook, deal: IconBriefcase };
// Results for each kind: at first, and at most.
const [FEW, ALL] = [5, 50];

export function SearchBox() {
  const navigate = useNavigate();
  const box = useCombobox({ onDropdownClose: () => box.resetSelectedOption() });
  const [typed, setTyped] = useState("");
  const [wanted] = useDebouncedValue(typed.trim(), 200);
  const [shown, setShown] = useState(FEW);
  const search = useQuery({
    queryKey: ["search", wanted, shown],
    queryFn: () => api<Found[]>("GET", `/search?q=${encodeURIComponent(wanted.slice(0, 100).toWellFormed())}&shown=${shown}`),
    enabled: wanted !== "",
    placeholderData: keepPreviousData,
  });
  const found = search.isError ? [] : (search.data ?? []);
  const counts = new Map(found.filter(({ matches }) => matches > shown).map(({ kind, matches }) => [kind, matches]));
  const more = [...counts].map(([kind, matches]) => `${matches > ALL ? `more than ${ALL}` : matches} ${kind}s`).join(", ");

  function open(index: string) {
    if (index === "more") return setShown(ALL);
    navigate(`/accounts/${found[Number(index)]!.account_id}`);
    setTyped("");
    box.closeDropdown();
  }
  return (
    <Combobox store={box} onOptionSubmit={open}>
      <Combobox.Target>
        <TextInput
          flex={1}
          maw={480}
          placeholder="Search"
          aria-label="Search accounts, contacts and deals"
          leftSection={<IconSearch size={16} />}
          rightSection={search.isFetching && <Loader size={16} />}
          value={typed}
          onChange={(event) => {
            setTyped(event.currentTarget.value);
            setShown(FEW);
            box.openDropdown();
            box.resetSelectedOption();
          }}
          onFocus={() => box.openDropdown()}
          onBlur={() => box.closeDropdown()}
        />
      </Combobox.Target>
      <Combobox.Dropdown hidden={wanted === "" || search.isPending}>
        <Combobox.Options mah="70dvh" style={{ overflowY: "auto" }}>
          {search.error && <Combobox.Empty>{search.error.message}</Combobox.Empty>}
          {search.isSuccess && !search.isPlaceholderData && found.length === 0 && <Combobox.Empty>Nothing contains “{wanted}”.</Combobox.Empty>}
          {found.map((item, index) => {
            const Icon = ICONS[item.kind];
            return (
              <Combobox.Option key={index} value={String(index)}>
                <Group gap="sm" wrap="nowrap">
                  <Icon size={18} stroke={1.6} />
                  <div>
                    <Text size="sm">{item.title}</Text>
                    <Text size="xs" c="dimmed">
                      {item.detail}
                    </Text>
                  </div>
                </Group>
              </Combobox.Option>
            );
          })}
          {more && (
            <Combobox.Option value="more" fw={600} disabled={shown === ALL}>
              {more} match. {shown === ALL ? "Type more to narrow that down." : "Show more"}
            </Combobox.Option>
          )}
        </Combobox.Options>
      </Combobox.Dropdown>
    </Combobox>
  );
}
