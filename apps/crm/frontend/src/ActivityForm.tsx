import { SegmentedControl, Textarea } from "@mantine/core";

import { type Activity, ACTIVITY_KINDS } from "./api";
import { useRow } from "./row";
import { RowForm } from "./RowForm";

// Corrects an entry in the history of an account.
export function ActivityForm({ activity, onClose }: { activity: Partial<Activity>; onClose: () => void }) {
  const { kind = "note", text = "" } = activity;
  const row = useRow({ path: "/activities", id: activity.id, stored: { kind, text }, onClose });
  const { value, onChange } = row.field("kind");
  return (
    <RowForm row={row} title="Edit activity" question="Delete this activity?">
      <Textarea label="What happened?" dir="auto" autosize minRows={3} required data-autofocus {...row.field("text")} />
      <SegmentedControl size="xs" className="kinds" data={[...ACTIVITY_KINDS]} value={value} onChange={onChange} />
    </RowForm>
  );
}
