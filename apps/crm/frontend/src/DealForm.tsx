import { Select, TextInput } from "@mantine/core";

import { parseAmount } from "./amount";
import { type Deal, euros, STAGES } from "./api";
import { refusal, useRow } from "./row";
import { AccountSelect, needsAccount, RowForm, showAccount } from "./RowForm";

type Values = { account_id: string; title: string; value: string | number; stage: string };

function parse(values: Values): Values {
  const value = parseAmount(String(values.value));
  if (value === null) throw refusal("value", "Write an amount such as 1500, 1500.50 or 25k.");
  return { ...needsAccount(values), value };
}

const show = (name: string, deal: Deal) => (name === "value" ? euros(deal.value) : showAccount(name, deal));

// Changes a deal; adds one when `deal` has no id.
export function DealForm({ deal, onClose }: { deal: Partial<Deal>; onClose: () => void }) {
  const { account_id = "", account_name = "", title = "", value = "", stage = "lead" } = deal;
  const row = useRow({ path: "/deals", id: deal.id, stored: { account_id, title, value, stage }, parse, show, onClose });
  const amount = parseAmount(String(row.values.value));
  return (
    <RowForm row={row} title={deal.id ? "Edit deal" : "Add deal"} question={`Delete ${title}?`}>
      <TextInput label="Title" dir="auto" placeholder="Yearly licence" required data-autofocus {...row.field("title")} />
      <AccountSelect first={{ id: account_id, name: account_name }} {...row.field("account_id")} />
      <TextInput
        label="Value"
        required
        inputMode="decimal"
        leftSection="€"
        description={amount === null ? "Such as 1500.50 or 25k" : euros(amount)}
        inputWrapperOrder={["label", "input", "description", "error"]}
        {...row.field("value")}
      />
      <Select label="Stage" data={[...STAGES]} allowDeselect={false} {...row.field("stage")} />
    </RowForm>
  );
}
