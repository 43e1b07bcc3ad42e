"""Stands in for a language model in tests and demos: `python fake_llm.py`.

It speaks the chat completions protocol, and says in each answer that it is no model.
"""

import json
import os
import signal
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def reply(messages: list[dict]) -> str:
    """Repeats some of the record, so that one sees that the right one arrived."""
    lines = messages[-1]["content"].splitlines()
    shown = "\n".join(lines[:1] + [line for line in lines if line.startswith(("Deal", "Activity"))][:2])
    return f"No language model is connected. This stand-in only repeats part of the {len(lines)} lines it got:\n{shown}"


class Handler(BaseHTTPRequestHandler):
    """Answers POST /v1/chat/completions."""

    def do_POST(self) -> None:
        """Answers as a model's server does, with invented token counts: one for each four characters."""
        if self.path != "/v1/chat/completions":
            self.send_error(404)
            return
        question = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        time.sleep(float(os.environ.get("ANSWER_SECONDS", "0")))
        text = reply(question["messages"])
        asked, answered = sum(len(message["content"]) for message in question["messages"]) // 4, len(text) // 4
        body = json.dumps(
            {
                "id": f"stand-in-{time.time_ns()}",
                "object": "chat.completion",
                "created": int(time.time()),
                "model": "no-model",
                "choices": [
                    {"index": 0, "message": {"role": "assistant", "content": text}, "finish_reason": "stop"},
                ],
                "usage": {"prompt_tokens": asked, "completion_tokens": answered, "total_tokens": asked + answered},
            }
        ).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        """Answers /healthz, without a line in the log: Kubernetes asks every second."""
        self.send_response_only(200 if self.path == "/healthz" else 404)
        self.send_header("Content-Length", "0")
        self.end_headers()


if __name__ == "__main__":
    # In a container without an init, SIGTERM is ignored unless it is handled.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    address = os.environ.get("HOST", "0.0.0.0"), int(os.environ.get("PORT", "8080"))
    ThreadingHTTPServer(address, Handler).serve_forever()
