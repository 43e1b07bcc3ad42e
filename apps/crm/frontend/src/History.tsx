import { Anchor, Button, Group, Paper, SegmentedControl, Stack, Text, Textarea, Timeline, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconMail, IconNote, IconPhone, IconUsers } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import type { FormEvent } from "react";

import { ActivityForm } from "./ActivityForm";
import { type AccountPage, type Activity, ACTIVITY_KINDS, type ActivityKind, api, ApiError, date } from "./api";
import { useDraft, useEditing, useKept } from "./kept";

const ICONS = { note: IconNote, call: IconPhone, email: IconMail, meeting: IconUsers };

export function History({ account, onMore }: { account: AccountPage; onMore: () => void }) {
  const [editing, edit] = useEditing<Activity>("activity");
  const hidden = account.activity_count - account.activities.length;
  return (
    <Paper withBorder p="md">
      <Title order={4} mb="sm">
        Activities
      </Title>
      <NewActivity key={account.id} accountId={account.id} />
      <Timeline bulletSize={26} lineWidth={2} active={account.activities.length}>
        {account.activities.map((activity) => {
          const Icon = ICONS[activity.kind];
          return (
            <Timeline.Item key={activity.id} bullet={<Icon size={14} />}>
              <Text size="sm" className="typed" dir="auto">
                {activity.text}
              </Text>
              <Text size="xs" c="dimmed" mt={2}>
                {activity.user_name}, {date(activity.created_at)} ·{" "}
                <Anchor component="button" size="xs" aria-label={`Edit this ${activity.kind}`} onClick={() => edit(activity)}>
                  Edit
                </Anchor>
              </Text>
            </Timeline.Item>
          );
        })}
      </Timeline>
      {hidden > 0 && (
        <Button mt="md" size="xs" variant="default" onClick={onMore}>
          Show older ({hidden})
        </Button>
      )}
      {editing && <ActivityForm activity={editing} onClose={() => edit()} />}
    </Paper>
  );
}

function NewActivity({ accountId }: { accountId: string }) {
  const queries = useQueryClient();
  const [text = "", updateText] = useDraft<string>(`activity ${accountId}`);
  const [kind = "note", updateKind] = useKept<ActivityKind>(`kind ${accountId}`);
  const add = useMutation({
    mutationFn: (sent: string) => api("POST", `/accounts/${accountId}/activities`, { kind, text: sent }),
    onError: ({ message }) => {
      const hasLeft = !location.pathname.includes(accountId);
      if (hasLeft) notifications.show({ color: "red", autoClose: false, title: "Your note is not saved, but kept on its account's page", message });
    },
    onSuccess: (_activity, sent) => {
      // The next note may have begun meanwhile.
      updateText((now = "") => (now.startsWith(sent) ? now.slice(sent.length).trimStart() : now) || undefined);
      return queries.invalidateQueries({ queryKey: ["account", accountId] });
    },
  });

  function submit(event: FormEvent) {
    event.preventDefault();
    add.mutate(text);
  }

  const reason = (add.error instanceof ApiError && add.error.fields.text) || add.error?.message;
  return (
    <form onSubmit={submit}>
      <Stack gap="xs" mb="lg">
        <Textarea
          placeholder="What happened?"
          aria-label="What happened?"
          dir="auto"
          autosize
          minRows={2}
          maxRows={20}
          required
          value={text}
          onChange={({ currentTarget }) => updateText(() => currentTarget.value || undefined)}
          error={reason && `Not saved. ${reason}`}
        />
        <Group justify="space-between">
          <SegmentedControl size="xs" className="kinds" data={[...ACTIVITY_KINDS]} value={kind} onChange={(next) => updateKind(() => next)} />
          <Button type="submit" size="xs" loading={add.isPending}>
            Add
          </Button>
        </Group>
      </Stack>
    </form>
  );
}
