// Clicks through the CRM in Chromium while a command changes the frontend's version. Prints each error, and fails if there is one.
//   node crm.mjs ADDRESS PASSWORD COMMAND...
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { chromium } from "playwright-core";

const [address, password, program, ...words] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: "/usr/bin/chromium",
  // The browser's sandbox does not work for root.
  chromiumSandbox: process.getuid() !== 0,
  args: [`--host-resolver-rules=MAP app.example.com ${address}`, "--no-proxy-server"],
});
const errors = [];

/** Opens a tab with an empty cache. */
async function open(storageState) {
  const page = await browser.newPage({ storageState, ignoreHTTPSErrors: true, reducedMotion: "reduce" });
  page.setDefaultTimeout(120_000);
  // Closing ends the wait for a page that will never appear.
  const fail = (reason) => {
    errors.push(reason);
    page.close();
  };
  page.on("pageerror", (error) => fail(error.message));
  page.on("response", (answer) => {
    const asksToSignIn = !storageState && answer.status() === 401;
    if (answer.status() >= 400 && !asksToSignIn) fail(`${answer.status()} ${answer.url()}`);
  });
  await page.goto("https://app.example.com/");
  return page;
}

const heading = (page, name) => page.getByRole("heading", { name, level: 2 }).waitFor();
const version = (page) => page.locator("script[type=module]").getAttribute("src");
const note = (error) => void errors.push(error.message.split("\n")[0]);

/** Visits every page, closes the tab, and returns its version. */
async function clickThrough(page) {
  await heading(page, "Pipeline");
  let scripts = 0;
  page.on("request", (request) => (scripts += request.url().endsWith(".js")));
  for (const name of ["Contacts", "Accounts", "Polar Data"]) {
    await page.getByRole("link", { name }).first().click();
    await heading(page, name);
  }
  assert.ok(scripts > 0, "the pages were not loaded lazily");

  const seen = await version(page);
  await page.close();
  return seen;
}

// This tab stays on its first page until the change is over.
const waiting = await open();
await waiting.getByLabel("Email").fill("ada@example.com");
await waiting.getByRole("textbox", { name: "Password" }).fill(password);
await waiting.getByRole("button", { name: "Sign in" }).click();
await heading(waiting, "Pipeline");
const [old, session] = [await version(waiting), await waiting.context().storageState()];

const visits = [];
const visit = async () => visits.push(await open(session).then(clickThrough).catch(note));
const change = spawn(program, words, { stdio: "inherit" });
while (change.exitCode === null && change.signalCode === null) {
  await visit();
  // Leaves the change some CPU time.
  await pause(1000);
}
await visit();
await clickThrough(waiting).catch(note);
await browser.close();

console.log([`${visits.length} visits and an old tab: ${errors.length} errors`, ...errors].join("\n"));
assert.equal(change.exitCode, 0, "the command has failed");
assert.notEqual(visits.at(-1), old, "the version has not changed");
process.exitCode = errors.length > 0 ? 1 : 0;
