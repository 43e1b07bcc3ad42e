"""Counts the words of a text in the background: Flask answers requests, and a Celery worker counts."""

import os

from celery import Celery
from flask import Flask, request

app = Flask(__name__)
queue = Celery("words", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@queue.task
def count(text):
    return len(text.split())


@app.post("/words")
def begin():
    return {"id": count.delay(request.form["text"]).id}, 202


@app.get("/words/<id>")
def result(id):
    task = count.AsyncResult(id)
    return {"ready": task.ready(), "words": task.result if task.ready() else None}
