"""The CRM in a browser, as somebody in sales uses it."""

import os
from collections.abc import Callable, Iterator

import httpx
import pytest
from conftest import CRM, PASSWORD, Crm, answers, free_port, wait_until
from playwright.sync_api import BrowserContext, Locator, Page, expect, sync_playwright


@pytest.fixture(scope="module")
def browser(crm: Crm) -> Iterator[Callable[[], BrowserContext]]:
    """Opens windows with the built frontend in Chromium."""
    port = free_port()
    vite = ["node", "node_modules/vite/bin/vite.js", "preview", "--host=127.0.0.1", f"--port={port}", "--strictPort"]
    crm.processes.start("frontend", vite, cwd=CRM / "frontend", env={**os.environ, "API_URL": crm.url})
    wait_until("the frontend answers", lambda: answers(f"http://127.0.0.1:{port}"))
    with sync_playwright() as playwright:
        # Chromium's sandbox does not work for root.
        browser = playwright.chromium.launch(executable_path="/usr/bin/chromium", chromium_sandbox=os.getuid() != 0)
        expect.set_options(timeout=30_000)
        options = {"viewport": {"width": 1280, "height": 900}, "reduced_motion": "reduce"}
        yield lambda: browser.new_context(base_url=f"http://127.0.0.1:{port}", **options)
        browser.close()


@pytest.fixture
def page(browser) -> Iterator[Page]:
    """A tab in which nobody has signed in."""
    with browser() as window:
        yield window.new_page()


@pytest.fixture
def deal(client: httpx.Client) -> Iterator[dict]:
    """The only deal of a new account."""
    account = client.post("/api/accounts", json={"name": "Zed"}).json()["id"]
    yield client.post("/api/deals", json={"account_id": account, "title": "Zed's pilot", "value": 10}).json()
    client.delete(f"/api/accounts/{account}").raise_for_status()


def account_of(client: httpx.Client, deal: dict) -> dict:
    """Returns what the database has."""
    return client.get(f"/api/accounts/{deal['account_id']}").json()


def press(where: Page | Locator, name: str) -> None:
    """Clicks a button."""
    where.get_by_role("button", name=name, exact=True).click()


def drag(page: Page, card: Locator, stage: str) -> None:
    """Drags a card to another column."""
    card.hover()
    start, end = card.bounding_box(), page.get_by_role("region", name=stage).bounding_box()
    page.mouse.move(start["x"] + 20, start["y"] + 15)
    page.mouse.down()
    page.mouse.move(end["x"] + 60, end["y"] + 100, steps=10)
    page.mouse.up()


def sign_in(page: Page, path: str = "") -> None:
    """Signs in as Ada, at this path or on the page that is open."""
    if path:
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


def test_sign_in_move_a_deal_read_the_summary(page: Page, llm: str, start_worker) -> None:
    """The way from the sign-in page to what the agent wrote."""
    start_worker(LLM_URL=llm)
    sign_in(page, "/")

    leads, qualified = page.get_by_role("region", name="lead"), page.get_by_role("region", name="qualified")
    card = leads.get_by_role("button").first
    name = card.get_attribute("aria-label")
    with page.expect_response(lambda response: response.request.method == "PATCH") as moved:
        drag(page, card, "qualified")
    assert moved.value.ok
    page.reload()
    expect(qualified.get_by_label(name, exact=True)).to_be_visible()

    qualified.get_by_label(name, exact=True).get_by_role("link").click()
    page.get_by_role("button", name="Summarise").click()
    expect(page.get_by_role("region", name="Summary")).to_contain_text("No language model is connected")


def test_a_form_keeps_a_colleagues_change_or_shows_the_conflict(page: Page, client: httpx.Client, deal: dict) -> None:
    """The form is opened by keyboard."""
    sign_in(page, "/pipeline")
    page.get_by_label("Zed's pilot, Zed").press("Enter")
    form = page.get_by_role("dialog")
    form.get_by_label("Title").fill("Mine")
    client.patch(f"/api/deals/{deal['id']}", json={"stage": "won", "title": "Theirs"}).raise_for_status()

    press(form, "Save")
    expect(form).to_contain_text("changed this to “Theirs”")
    assert account_of(client, deal)["deals"][0]["title"] == "Theirs"
    press(form, "Save")
    expect(form).to_be_hidden()
    assert [(it["title"], it["stage"]) for it in account_of(client, deal)["deals"]] == [("Mine", "won")]


def test_an_amount_is_saved_as_it_was_meant_or_refused(page: Page, client: httpx.Client, deal: dict) -> None:
    """With either sign for cents."""
    sign_in(page, f"/accounts/{deal['account_id']}")
    press(page, "Zed's pilot")
    form = page.get_by_role("dialog")
    for text, reason in {"1.250k": "Write an amount", "1,2,3": "Write an amount", "9" * 14: "at most 1,000,"}.items():
        form.get_by_label("Value").fill(text)
        press(form, "Save")
        expect(form).to_contain_text(reason)
    for text, meant in {"25k": "€25,000", "1.500": "€1,500", "€ 1.234,5": "€1,234.50", "1500,57": "€1,500.57"}.items():
        form.get_by_label("Value").fill(text)
        expect(form.get_by_text(meant, exact=True)).to_be_visible()
    press(form, "Save")
    expect(form).to_be_hidden()
    assert account_of(client, deal)["open_value"] == 1500.57


def test_totals_count_deals_that_are_not_shown(page: Page, client: httpx.Client, deal: dict) -> None:
    """And a move that was not saved says so."""
    before = next(it for it in client.get("/api/board").json()["totals"] if it["stage"] == "proposal")
    more = {"account_id": deal["account_id"], "title": "Many", "value": 100.01, "stage": "proposal"}
    for _ in range(100):
        client.post("/api/deals", json=more).raise_for_status()
    sign_in(page, "/pipeline")
    column = page.get_by_role("region", name="proposal")
    expect(column).to_contain_text(f"proposal · {before['count'] + 100}€{before['value'] + 10001:,}")

    page.context.set_offline(True)
    drag(page, page.get_by_label("Zed's pilot, Zed"), "qualified")
    expect(page.get_by_text("Not saved: the move of Zed's pilot")).to_be_visible()
    expect(page.get_by_role("region", name="lead").get_by_label("Zed's pilot, Zed")).to_be_visible()


def test_typed_text_survives(page: Page, client: httpx.Client, deal: dict) -> None:
    """An ended session, a stray click, another page, and the saving of the note before."""
    sign_in(page, f"/accounts/{deal['account_id']}")
    note, history = page.get_by_label("What happened?"), page.locator("form", has_text="meeting")
    note.fill("One\n\nTwo")
    page.context.clear_cookies()
    press(history, "Add")
    sign_in(page)
    page.get_by_role("link", name="Contacts").first.click()
    page.go_back()
    expect(note).to_have_value("One\n\nTwo")

    held = []
    page.route("**/activities", lambda route: held.append(route))
    with page.expect_request("**/activities"):
        press(history, "Add")
    note.press("Control+End")
    note.press_sequentially(" Next")
    held[0].continue_()
    expect(note).to_have_value("Next")
    assert page.locator(".typed").inner_text() == "One\n\nTwo"

    press(page, "Zed's pilot")
    form = page.get_by_role("dialog")
    form.get_by_label("Title").fill("Half")
    page.mouse.click(5, 500)
    press(form, "Keep editing")
    page.context.clear_cookies()
    press(form, "Save")
    sign_in(page)
    expect(form.get_by_label("Title")).to_have_value("Half")


def test_mistakes_can_be_corrected(page: Page, client: httpx.Client, deal: dict) -> None:
    """On a phone. Deleting asks first."""
    notes = f"/api/accounts/{deal['account_id']}/activities"
    for text in ["The oldest", *["https://example.com/" + "long" * 50] * 101]:
        client.post(notes, json={"kind": "note", "text": text}).raise_for_status()
    page.set_viewport_size({"width": 390, "height": 800})
    sign_in(page, f"/accounts/{deal['account_id']}")
    form = page.get_by_role("dialog")
    press(page, "Show older (2)")
    expect(page.get_by_text("The oldest")).to_be_visible()
    assert page.evaluate("document.documentElement.scrollWidth") == 390

    page.get_by_label("Edit this note").last.click()
    press(form, "Delete")
    expect(form).to_contain_text("Delete this activity?")
    assert account_of(client, deal)["activity_count"] == 102
    press(form, "Delete")
    expect(page.get_by_text("The oldest")).to_be_hidden()

    press(page, "Zed's pilot")
    form.get_by_label("Account").first.fill("cafe")
    page.get_by_role("option", name="Café Central Group").click()
    press(form, "Save")
    expect(page.get_by_text("No deals yet.")).to_be_visible()
    client.delete(f"/api/deals/{deal['id']}")

    press(page, "Edit")
    form.get_by_label("Name").fill("   ")
    press(form, "Save")
    expect(form).to_contain_text("Fill this in.")
    press(form, "Delete")
    press(form, "Delete")
    expect(page.get_by_role("heading", name="Accounts")).to_be_visible()
    page.goto(f"/accounts/{deal['account_id']}")
    expect(page.get_by_text("This account does not exist.")).to_be_visible()


def test_failures_are_named_and_signing_out_hides_everything(page: Page) -> None:
    """A search that fails has not found nothing."""
    sign_in(page, "/pipeline")
    page.route("**/api/search?*", lambda route: route.fulfill(status=503, body="<html>"))
    page.get_by_placeholder("Search").fill("polar")
    expect(page.get_by_text("The CRM is not available right now.")).to_be_visible()

    page.route("**/assets/Accounts-*.js", lambda route: route.abort())
    page.get_by_role("link", name="Accounts").first.click()
    expect(page.get_by_text("This page could not be loaded")).to_be_visible()

    page.get_by_role("link", name="Pipeline").first.click()
    press(page, "Your account")
    page.get_by_role("menuitem", name="Sign out").click()
    expect(page.get_by_text("Welcome back")).to_be_visible()
