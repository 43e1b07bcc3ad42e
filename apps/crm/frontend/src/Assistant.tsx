import { Alert, Button, CopyButton, Group, Loader, Paper, Text, Title } from "@mantine/core";
import { IconSparkles } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";

import { type AccountPage, api, date, type Job, type JobKind } from "./api";

const KINDS: { kind: JobKind; ask: string; title: string }[] = [
  { kind: "summary", ask: "Summarise", title: "Summary" },
  { kind: "score", ask: "Score the lead", title: "Lead score" },
  { kind: "follow_up", ask: "Draft a follow-up", title: "Follow-up" },
];

// What the agents wrote about an account, and the buttons that ask them.
export function Assistant({ account }: { account: AccountPage }) {
  const queries = useQueryClient();
  const ask = useMutation({
    mutationFn: (kind: JobKind) => api("POST", `/accounts/${account.id}/jobs`, { kind }),
    onSuccess: () => queries.invalidateQueries({ queryKey: ["account", account.id] }),
  });
  const answer = (job: Job) => account.answers.find(({ kind }) => kind === job.kind);
  const jobs = KINDS.flatMap(({ kind, title }) => account.jobs.filter((job) => job.kind === kind).map((job) => ({ job, title })));
  return (
    <Paper withBorder p="md" className="assistant">
      <Group gap="xs" mb="xs">
        <IconSparkles size={20} />
        <Title order={4}>Assistant</Title>
      </Group>
      {jobs.length === 0 && (
        <Text size="sm" c="dimmed">
          Reads the deals and activities of this account and writes for you.
        </Text>
      )}
      {jobs.map(({ job, title }) => (
        <section key={job.id} aria-label={title}>
          <Group justify="space-between" mt="sm">
            <Text size="sm" fw={600}>
              {title}
            </Text>
            <Text size="xs" c="dimmed">
              {answer(job)?.finished_at && date(answer(job)!.finished_at!)}
            </Text>
          </Group>
          <Progress job={job} />
          {answer(job) && <Answer job={answer(job)!} />}
        </section>
      ))}
      {ask.error && <Alert color="red" mt="sm" children={ask.error.message} />}
      <Group gap="xs" mt="md">
        {KINDS.map(({ kind, ask: label }) => (
          <Button
            key={kind}
            size="xs"
            variant="light"
            onClick={() => ask.mutate(kind)}
            disabled={account.jobs.some((job) => job.kind === kind && job.state === "waiting")}
          >
            {label}
          </Button>
        ))}
      </Group>
    </Paper>
  );
}

function Progress({ job }: { job: Job }) {
  if (job.state === "failed") return <Alert color="red" my="xs" title="The assistant could not answer" children={job.error} />;
  if (job.state === "waiting")
    return (
      <Group gap="xs">
        <Loader size="xs" type="dots" />
        <Text size="sm" c="dimmed">
          {job.error ?? "Working on it"}
        </Text>
      </Group>
    );
  return null;
}

function Answer({ job }: { job: Job }) {
  return (
    <>
      <Text size="sm" className="typed" dir="auto">
        {job.answer}
      </Text>
      {job.kind === "follow_up" && (
        <CopyButton value={job.answer ?? ""}>
          {({ copied, copy }) => (
            <Button size="compact-xs" variant="subtle" onClick={copy}>
              {copied ? "Copied" : "Copy"}
            </Button>
          )}
        </CopyButton>
      )}
    </>
  );
}
