"""The CRM in a browser, as somebody in sales uses it."""

import os
from collections.abc import Iterator

import httpx
import pytest
from conftest import CRM, PASSWORD, Crm, answers, free_port, wait_until
from playwright.sync_api import Page, expect, sync_playwright


@pytest.fixture
def page(crm: Crm, llm: str, start_worker) -> Iterator[Page]:
    """The built frontend in Chromium, with a worker behind it."""
    start_worker(LLM_URL=llm)
    port = free_port()
    vite = ["node", "node_modules/vite/bin/vite.js", "preview", "--host=127.0.0.1", f"--port={port}", "--strictPort"]
    server = crm.processes.start("frontend", vite, cwd=CRM / "frontend", env={**os.environ, "API_URL": crm.url})
    wait_until("the frontend answers", lambda: answers(f"http://127.0.0.1:{port}"))
    with sync_playwright() as playwright:
        # Chromium's sandbox does not work for root.
        browser = playwright.chromium.launch(executable_path="/usr/bin/chromium", chromium_sandbox=os.getuid() != 0)
        page = browser.new_page(base_url=f"http://127.0.0.1:{port}", viewport={"width": 1440, "height": 900})
        page.set_default_timeout(30_000)
        expect.set_options(timeout=30_000)
        yield page
        browser.close()
    # Vite serves a project only once at a time.
    server.terminate()
    server.wait()


def sign_in(page: Page, path: str) -> None:
    """Opens a page as Ada."""
    page.goto(path)
    page.get_by_label("Email").fill("ada@example.com")
    page.get_by_role("textbox", name="Password").fill(PASSWORD)
    page.get_by_role("button", name="Sign in").click()


def test_rows_beyond_the_first_page_can_be_reached(page: Page, client: httpx.Client) -> None:
    """In a list, and in a form."""
    for number in range(60):
        client.post("/api/accounts", json={"name": f"Many {number:02}"}).raise_for_status()
    sign_in(page, "/accounts")
    page.get_by_role("button", name="Show more").click()
    expect(page.get_by_text("Many 59")).to_be_visible()

    page.goto("/contacts")
    page.get_by_role("button", name="Add contact").click()
    form = page.get_by_role("dialog")
    form.get_by_label("Name").fill("Zeno Last")
    form.get_by_label("Account").first.fill("many 59")
    page.get_by_role("option", name="Many 59").click()
    form.get_by_role("button", name="Save").click()
    page.get_by_label("Filter contacts").fill("zeno")
    expect(page.get_by_role("link", name="Many 59")).to_be_visible()


def test_sign_in_move_a_deal_read_the_summary(page: Page) -> None:
    """The way from the sign-in page to what the agent wrote."""
    sign_in(page, "/")

    leads, qualified = page.get_by_role("region", name="lead"), page.get_by_role("region", name="qualified")
    card = leads.get_by_role("button").first
    name = card.get_attribute("aria-label")
    start, end = card.bounding_box(), qualified.bounding_box()
    page.mouse.move(start["x"] + 20, start["y"] + 15)
    page.mouse.down()
    page.mouse.move(end["x"] + 60, end["y"] + 100, steps=10)
    with page.expect_response(lambda response: response.request.method == "PATCH") as moved:
        page.mouse.up()
    assert moved.value.ok
    page.reload()
    expect(qualified.get_by_label(name, exact=True)).to_be_visible()

    qualified.get_by_label(name, exact=True).get_by_role("link").click()
    page.get_by_role("button", name="Summarise").click()
    expect(page.get_by_role("region", name="Summary")).to_contain_text("No language model is connected")
