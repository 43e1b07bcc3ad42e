"""Keeps notes in PostgreSQL."""

import os

import psycopg
from flask import Flask, abort, request

app = Flask(__name__)


def query(sql, *values):
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        return db.execute(sql, values)


@app.cli.command("migrate")
def migrate():
    query("CREATE TABLE IF NOT EXISTS notes (id serial PRIMARY KEY, text text NOT NULL)")


@app.get("/notes")
def notes():
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        return [text for (text,) in db.execute("SELECT text FROM notes ORDER BY id")]


@app.post("/notes")
def add():
    if not (text := request.form.get("text")):
        abort(400)
    query("INSERT INTO notes (text) VALUES (%s)", text)
    return "", 201
