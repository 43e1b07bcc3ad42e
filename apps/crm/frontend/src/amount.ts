// Reads amounts as people type them: 1500.50, 1.500,50, 1 500, 25k.

// Groups have three digits and cents at most two, so a point or a comma can mean either.
const AMOUNT = /^(?<whole>\d+|[1-9]\d{0,2}(?<group>[., '’])\d{3}(?:\k<group>\d{3})*)(?:(?<point>[.,])(?<part>\d{1,2}))? ?(?<unit>[km]?)$/;
const UNITS: Record<string, number> = { "": 1, k: 1_000, m: 1_000_000 };

// Returns the euros, or null unless the text has exactly one meaning.
export function parseAmount(text: string): number | null {
  const bare = text.normalize("NFKC").toLowerCase().replace(/^\s*(€|eur)|(€|eur)\s*$/, "").trim();
  const found = AMOUNT.exec(bare)?.groups;
  if (!found) return null;

  const { whole = "", group, point, part = "", unit = "" } = found;
  // 1.250k is one and a quarter thousand to some, and 1,250 thousand to others.
  if (group && (group === point || unit)) return null;
  const cents = Number(whole.replace(/\D/g, "") + part.padEnd(2, "0"));
  return (cents * UNITS[unit]!) / 100;
}
