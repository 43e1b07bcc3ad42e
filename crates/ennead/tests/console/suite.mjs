// Tests the console in Chromium: visits every page, cuts power to the primary, and rolls an application back.
//   node suite.mjs ADDRESS APP
import assert from "node:assert/strict";
import AxeBuilder from "@axe-core/playwright";
import { chromium } from "playwright-core";

const [address, app] = process.argv.slice(2);
const minutes = (count) => ({ timeout: count * 60_000 });
// The browser's sandbox does not work for root.
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: process.getuid() !== 0 });
const page = await (await browser.newContext()).newPage();
// The page says why a drill or a rollback failed.
process.once("uncaughtException", async (error) => {
  console.error(error, await page.innerText("body"));
  process.exit(1);
});
const wrong = [];
page.on("pageerror", (error) => wrong.push(error.message));
page.on("console", (line) => line.type() === "error" && wrong.push(line.text()));
page.on("request", (request) => {
  if (new URL(request.url()).host !== new URL(address).host) wrong.push(`asks ${request.url()}`);
});

/** Checks the layout and accessibility of the current page: on a phone in dark mode, and on a desktop in light mode. */
const look = async (what) => {
  for (const [width, colorScheme] of [[360, "dark"], [1280, "light"]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const beyond = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    assert.ok(beyond <= 0, `${what}: ${beyond} pixels wider than ${width}`);
    const { violations } = await new AxeBuilder({ page }).analyze();
    const faults = violations.map(({ help, nodes }) => `${help}: ${nodes[0].html}`);
    assert.deepEqual(faults, [], `${what}, ${colorScheme}, ${width} pixels wide`);
  }
};
const open = (name) => page.getByRole("navigation").getByRole("link", { name }).click();

await page.goto(address);
await page.getByText("One more server may fail: yes").waitFor(minutes(5));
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

assert.deepEqual(wrong, []);
await browser.close();
