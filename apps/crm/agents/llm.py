"""Asks a language model through the chat completions protocol, which nearly all providers and servers speak."""

import os
from dataclasses import dataclass

import httpx

TIMEOUT_SECONDS = int(os.environ.get("LLM_TIMEOUT_SECONDS", "60"))
ANSWER_TOKENS_MAX = int(os.environ.get("LLM_ANSWER_TOKENS", "600"))


class TryLater(Exception):
    """The model is busy or away."""


class Refused(Exception):
    """The request is wrong; it would fail again."""


@dataclass
class Answer:
    """What the model wrote, and how many tokens question and answer had."""

    text: str
    tokens: int


def ask(instruction: str, record: str) -> Answer:
    """Sends one question."""
    headers = {"Authorization": f"Bearer {key}"} if (key := os.environ.get("LLM_API_KEY")) else {}
    question = {
        "model": os.environ.get("LLM_MODEL", "default"),
        "max_tokens": ANSWER_TOKENS_MAX,
        "messages": [{"role": "system", "content": instruction}, {"role": "user", "content": record}],
    }
    url = os.environ["LLM_URL"].rstrip("/") + "/chat/completions"
    try:
        response = httpx.post(url, json=question, headers=headers, timeout=TIMEOUT_SECONDS)
    except httpx.ReadTimeout as error:
        raise TryLater(f"The model did not answer within {TIMEOUT_SECONDS} seconds.") from error
    except httpx.HTTPError as error:
        raise TryLater(f"The model cannot be reached: {error}") from error
    if response.status_code == 429 or response.status_code >= 500:
        raise TryLater(f"The model is not available (status {response.status_code}).")
    if response.status_code >= 400:
        raise Refused(f"The model refused the request (status {response.status_code}): {reason(response)}")
    try:
        body = response.json()
        choice = body["choices"][0]
        text = (choice["message"]["content"] or "").strip()
        if choice.get("finish_reason") == "length":
            text = f"{text} [cut off after {ANSWER_TOKENS_MAX} tokens]".lstrip()
        return Answer(text, body["usage"]["total_tokens"])
    except (ValueError, LookupError, AttributeError, TypeError) as error:
        raise Refused("The model's answer is not a chat completion. Is LLM_URL right?") from error


def reason(refusal: httpx.Response) -> str:
    """Returns why a server refused a request, for users to read."""
    # Some providers quote the key that they refuse.
    if refusal.status_code in (401, 403):
        return "is LLM_API_KEY right?"
    try:
        return refusal.json()["error"]["message"][:300]
    except ValueError, LookupError, TypeError:
        return "are LLM_URL and LLM_MODEL right?"
