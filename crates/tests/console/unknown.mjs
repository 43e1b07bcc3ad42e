// Opens the console after Alertmanager was stopped. What it shows as healthy must be from before that.
//   node unknown.mjs ADDRESS HH:MM:SS
import assert from "node:assert/strict";
import { address, app as stopped, finish, look, minutes, page } from "./browser.mjs";

await page.goto(address);
const first = await page.innerText("main");
if (first.includes("Everything is healthy")) assert.ok(first.match(/Last checked at (\S+)/)[1] <= stopped, first);

await page.getByText("The alerts cannot be read").waitFor(minutes(3));
assert.equal(await page.locator("#state.good").count(), 0);
await look("unknown alerts");
await finish();
