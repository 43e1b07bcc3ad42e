// Tests the console in Chromium: visits every page, cuts power to the primary, and rolls an application back.
//   node suite.mjs ADDRESS APP
import { address, app, finish, look, minutes, open, page } from "./browser.mjs";

await page.goto(address);
// The platform has only one worker.
await page.getByText(/One more server may fail: no; without .*core-4/).waitFor(minutes(5));
await page.getByRole("heading", { name: "Last hour" }).waitFor(minutes(5));
await look("the platform");

await open("Try it");
await look("the choice of a server");
// Everything works with the keyboard.
await page.getByRole("button", { name: "Cut the power" }).press("Enter");
await page.getByText("is the new primary").first().waitFor(minutes(5));
await look("a server without power");
await page.getByText("Writes stopped for").waitFor(minutes(10));
await page.getByRole("img", { name: "Writes, reads" }).waitFor();
await look("the end of a drill");

await open("Applications");
const item = page.getByRole("listitem").filter({ hasText: app }).first();
await item.getByRole("button", { name: "Roll back" }).press("Enter", minutes(5));
await look("the question");
await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).press("Enter");
await page.getByText(`${app} runs its previous version again.`).waitFor(minutes(5));
await look("the applications");

await item.getByRole("link", { name: `Charts and logs of ${app}` }).click(minutes(2));
await page.getByRole("searchbox").fill("needle");
await page.getByRole("searchbox").press("Enter", minutes(2));
await page.getByRole("link", { name: "Older lines" }).click(minutes(2));
await page.getByText("needle 1 of many").waitFor(minutes(2));
await look("a search");

await open("Events");
await page.getByRole("row", { name: `rollback ${app}` }).first().waitFor(minutes(2));
await look("the events");

await open("Availability");
await page.getByRole("row", { name: "Database, writes this month" }).waitFor(minutes(2));
await look("the availability");

await finish();
