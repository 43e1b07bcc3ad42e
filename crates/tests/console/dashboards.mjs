// Opens every dashboard and the page of an application, on a platform under load. Then changes the spec in this folder.
//   node dashboards.mjs ADDRESS APP
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { address, app, finish, look, minutes, open, page } from "./browser.mjs";

/** Waits until every panel has data: rates need a minute of it. */
const filled = async (name) => {
  await page.getByRole("heading", { level: 1, name }).waitFor(minutes(2));
  await page.waitForFunction(() => document.querySelector(".panel") && !document.querySelector(".empty"), null, minutes(3));
};

await page.goto(address);
// Signing in leads to a random path.
const root = page.url();
await open("Dashboards");
const tabs = page.getByRole("navigation", { name: "Dashboards" }).getByRole("link");
await filled("Overview");
await page.getByText("became the primary").waitFor();
// The page fetches itself again, and keeps its panels.
const drawn = await page.locator("#charts").getAttribute("data-to");
await page.locator(`#charts:not([data-to="${drawn}"]) .panel`).first().waitFor(minutes(2));
await look("a dashboard");
const names = await tabs.allInnerTexts();
assert.ok(names.length >= 8 && names.includes("Visits"), names.join());
for (const name of names) {
  await tabs.getByText(name, { exact: true }).click();
  await filled(name);
}

await page.goto(new URL(`apps/${app}`, root).href);
await filled(app);
await page.locator(".plot").first().hover();
assert.match(await page.innerText(".pointer"), /UTC/);
await look("an application");

appendFileSync("ennead.toml", '\n[apps.later]\nimage = "later"\n');
await open("Applications");
await page.getByRole("link", { name: "later", exact: true }).waitFor(minutes(2));
await finish();
