// Opens the console in Chromium. Scripts get the arguments ADDRESS APP.
import assert from "node:assert/strict";
import AxeBuilder from "@axe-core/playwright";
import { chromium } from "playwright-core";

export const [address, app] = process.argv.slice(2);
export const minutes = (count) => ({ timeout: count * 60_000 });
// The browser's sandbox does not work for root.
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: process.getuid() !== 0 });
export const page = await (await browser.newContext()).newPage();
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
export const look = async (what) => {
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
export const open = (name) => page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();

export const finish = async () => {
  assert.deepEqual(wrong, []);
  await browser.close();
};
