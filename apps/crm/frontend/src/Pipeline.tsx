import { DragDropContext, Draggable, Droppable, type DropResult } from "@hello-pangea/dnd";
import { Anchor, Badge, Button, Group, Loader, Paper, Stack, Text, Title } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { type InfiniteData, useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";

import { api, date, type Deal, euros, type Stage, STAGES } from "./api";
import { DealForm } from "./DealForm";
import { usePages } from "./pages";

export const COLORS: Record<Stage, string> = {
  lead: "gray",
  qualified: "blue",
  proposal: "indigo",
  negotiation: "violet",
  won: "teal",
  lost: "red",
};

const isOpen = (deal: Deal) => deal.stage !== "won" && deal.stage !== "lost";
const sum = (deals: Deal[]) => deals.reduce((total, deal) => total + deal.value, 0);

export function Pipeline() {
  const queries = useQueryClient();
  const [editing, edit] = useState<Partial<Deal> | null>(null);
  // Colleagues move deals too.
  const { rows: deals, more } = usePages<Deal>("deals", "", 15_000);
  const move = useMutation({
    mutationFn: ({ id, stage }: { id: string; stage: Stage }) => api<Deal>("PATCH", `/deals/${id}`, { stage }),
    // The card stays where it was dropped; it goes back only if the server refuses.
    onMutate: async ({ id, stage }) => {
      await queries.cancelQueries({ queryKey: ["deals"] });
      const before = queries.getQueryData<InfiniteData<Deal[]>>(["deals", ""])!;
      const moved = { ...before.pages.flat().find((deal) => deal.id === id)!, stage, moved_at: new Date().toISOString() };
      const pages = before.pages.map((page) => page.map((deal) => (deal.id === id ? moved : deal)));
      queries.setQueryData(["deals", ""], { ...before, pages });
      return before;
    },
    onError: (_error, _move, before) => queries.setQueryData(["deals", ""], before),
    onSettled: () => queries.invalidateQueries(),
  });

  function drop({ draggableId, source, destination }: DropResult) {
    if (destination && destination.droppableId !== source.droppableId)
      move.mutate({ id: draggableId, stage: destination.droppableId as Stage });
  }

  if (!deals) return <Loader />;
  deals.sort((one, other) => Date.parse(other.moved_at) - Date.parse(one.moved_at));
  const open = deals.filter(isOpen);
  return (
    <>
      <Group justify="space-between" mb="md">
        <div>
          <Title order={2}>Pipeline</Title>
          <Text c="dimmed">
            {euros(sum(open))} in {open.length} open deals{more && ", of those that moved last"}
          </Text>
        </div>
        <Button leftSection={<IconPlus size={18} />} onClick={() => edit({})}>
          Add deal
        </Button>
      </Group>
      <DragDropContext onDragEnd={drop}>
        <div className="board">
          {STAGES.map((stage) => (
            <Column key={stage} stage={stage} deals={deals.filter((deal) => deal.stage === stage)} isPart={!!more} onOpen={edit} />
          ))}
        </div>
      </DragDropContext>
      {more}
      {editing && <DealForm deal={editing} onClose={() => edit(null)} />}
    </>
  );
}

type ColumnProps = { stage: Stage; deals: Deal[]; isPart: boolean; onOpen: (deal: Deal) => void };

function Column({ stage, deals, isPart, onOpen }: ColumnProps) {
  // Pages that are not loaded may have more deals.
  const plus = isPart ? "+" : "";
  return (
    <section className="column" aria-label={stage}>
      <Stack gap={4} mb="xs">
        <Badge variant="light" color={COLORS[stage]}>
          {stage} · {deals.length + plus}
        </Badge>
        <Text size="xs" c="dimmed" pl="sm">
          {euros(sum(deals)) + plus}
        </Text>
      </Stack>
      <Droppable droppableId={stage}>
        {(zone, { isDraggingOver }) => (
          <Stack ref={zone.innerRef} {...zone.droppableProps} gap={0} className="cards" data-over={isDraggingOver || undefined}>
            {deals.map((deal, index) => (
              <Draggable key={deal.id} draggableId={deal.id} index={index}>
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
                    <Group justify="space-between" mt={6}>
                      <Text size="sm" fw={500}>
                        {euros(deal.value)}
                      </Text>
                      <Text size="xs" c="dimmed">
                        {date(deal.moved_at)}
                      </Text>
                    </Group>
                  </Paper>
                )}
              </Draggable>
            ))}
            {zone.placeholder}
          </Stack>
        )}
      </Droppable>
    </section>
  );
}
