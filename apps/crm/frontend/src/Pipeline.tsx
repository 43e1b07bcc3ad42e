import { DragDropContext, Draggable, Droppable, type DropResult } from "@hello-pangea/dnd";
import { Anchor, Badge, Button, Group, Paper, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconPlus } from "@tabler/icons-react";
import { keepPreviousData, useMutation, useMutationState, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";

import { api, type Board, date, type Deal, euros, sinceLastWrite, type Stage, STAGES, type Total } from "./api";
import { DealForm } from "./DealForm";
import { QueryState } from "./Failure";
import { useEditing } from "./kept";

export const COLORS: Record<Stage, string> = {
  lead: "gray",
  qualified: "blue",
  proposal: "indigo",
  negotiation: "violet",
  won: "teal",
  lost: "red",
};

// Deals in each column: at first, for each "Show more", and at most.
const [FIRST, MORE, MOST] = [10, 50, 1000];
// How old the totals of colleagues' changes may be, in seconds.
const TOTALS_AGE = 5;

type Move = { deal: Deal; stage: Stage };

export function Pipeline() {
  const queries = useQueryClient();
  const [editing, edit] = useEditing<Deal>("deal");
  const [shown, setShown] = useState(FIRST);
  const query = useQuery({
    queryKey: ["board", shown],
    queryFn: () => api<Board>("GET", `/board?shown=${shown}&max_age=${Math.min(TOTALS_AGE, sinceLastWrite())}`),
    placeholderData: keepPreviousData,
    // Colleagues move deals too.
    refetchInterval: 15_000,
  });
  const move = useMutation({
    mutationKey: ["move"],
    mutationFn: ({ deal, stage }: Move) => api<Deal>("PATCH", `/deals/${deal.id}`, { stage, was: { stage: deal.stage } }),
    onError: ({ message }, { deal }) => notifications.show({ color: "red", autoClose: false, title: `Not saved: the move of ${deal.title}`, message }),
    // The card stays where it was dropped until the board has it there.
    onSuccess: () => queries.invalidateQueries(),
    onSettled: (_deal, error) => void (error && queries.invalidateQueries()),
  });
  const moves = useMutationState({ filters: { mutationKey: ["move"], status: "pending" }, select: ({ state }) => state.variables as Move });

  if (!query.data) return <QueryState query={query} />;
  const { totals } = query.data;
  const saving = new Set(moves.map(({ deal }) => deal.id));
  const deals = [...moves.map(({ deal, stage }) => ({ ...deal, stage })), ...query.data.deals.filter(({ id }) => !saving.has(id))];

  function drop({ draggableId, source, destination }: DropResult) {
    const deal = deals.find(({ id }) => id === draggableId);
    if (deal && destination && destination.droppableId !== source.droppableId) move.mutate({ deal, stage: destination.droppableId as Stage });
  }

  const open = totals.filter(({ stage }) => stage !== "won" && stage !== "lost");
  const sum = (part: "count" | "value") => open.reduce((all, total) => all + total[part], 0);
  return (
    <>
      <Group justify="space-between" mb="md">
        <div>
          <Title order={2}>Pipeline</Title>
          <Text c="dimmed">
            {euros(sum("value"))} in {sum("count").toLocaleString("en")} open {sum("count") === 1 ? "deal" : "deals"}
          </Text>
        </div>
        <Button leftSection={<IconPlus size={18} />} onClick={() => edit({})}>
          Add deal
        </Button>
      </Group>
      <QueryState query={query} />
      <DragDropContext onDragEnd={drop}>
        <div className="board">
          {STAGES.map((stage) => (
            <Column
              key={stage}
              total={totals.find((total) => total.stage === stage) ?? { stage, count: 0, value: 0 }}
              deals={deals.filter((deal) => deal.stage === stage)}
              shown={shown}
              saving={saving}
              onOpen={edit}
              onMore={() => setShown(Math.min(shown + MORE, MOST))}
            />
          ))}
        </div>
      </DragDropContext>
      {editing && <DealForm deal={editing} onClose={() => edit()} />}
    </>
  );
}

type ColumnProps = { total: Total; deals: Deal[]; shown: number; saving: Set<string>; onOpen: (deal: Deal) => void; onMore: () => void };

function Column({ total, deals, shown, saving, onOpen, onMore }: ColumnProps) {
  const { stage, count, value } = total;
  return (
    <section className="column" aria-label={stage}>
      <Stack gap={4} mb="xs">
        <Badge variant="light" color={COLORS[stage]}>
          {stage} · {count}
        </Badge>
        <Text size="xs" c="dimmed" pl="sm">
          {euros(value)}
          {(stage === "won" || stage === "lost") && " in 30 days"}
        </Text>
      </Stack>
      <Droppable droppableId={stage}>
        {(zone, { isDraggingOver }) => (
          <Stack ref={zone.innerRef} {...zone.droppableProps} gap={0} className="cards" data-over={isDraggingOver || undefined}>
            {deals.map((deal, index) => (
              <Draggable key={deal.id} draggableId={deal.id} index={index} isDragDisabled={saving.has(deal.id)}>
                {(card, { isDragging }) => (
                  <Paper
                    ref={card.innerRef}
                    {...card.draggableProps}
                    {...card.dragHandleProps}
                    withBorder
                    shadow={isDragging ? "lg" : "xs"}
                    p="sm"
                    mb="xs"
                    onClick={() => onOpen(deal)}
                    onKeyDown={(event) => {
                      if (event.key !== "Enter" || event.target !== event.currentTarget) return;
                      // Otherwise, the key would also submit the form that opens.
                      event.preventDefault();
                      onOpen(deal);
                    }}
                    aria-label={`${deal.title}, ${deal.account_name}`}
                  >
                    <Text size="sm" fw={600}>
                      {deal.title}
                    </Text>
                    <Anchor
                      component={Link}
                      to={`/accounts/${deal.account_id}`}
                      onClick={(event) => event.stopPropagation()}
                      size="sm"
                      c="dimmed"
                    >
                      {deal.account_name}
                    </Anchor>
                    <Group justify="space-between" gap="0 4px" mt={6}>
                      <Text size="sm" fw={500}>
                        {euros(deal.value)}
                      </Text>
                      <Text size="xs" c="dimmed">
                        {saving.has(deal.id) ? "Saving…" : date(deal.moved_at)}
                      </Text>
                    </Group>
                  </Paper>
                )}
              </Draggable>
            ))}
            {zone.placeholder}
            {count > shown && (
              <Button size="xs" variant="default" px={4} disabled={shown === MOST} onClick={onMore}>
                {shown === MOST ? "Search for the rest" : `Show more (${count - shown})`}
              </Button>
            )}
          </Stack>
        )}
      </Droppable>
    </section>
  );
}
