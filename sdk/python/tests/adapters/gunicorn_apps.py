"""The applications of test_gunicorn.py. gunicorn builds them before it forks its workers."""

import asyncio
import os

import leased
from leased import asgi, keys, wsgi

KEY = keys.header("Api-Key")
urlpatterns = []


def respond(path):
    """Return the worker's process id. /block first occupies the worker until the test says so."""
    if path == "block":
        control = int(os.environ["CONTROL_FD"])
        os.write(control, b".")
        os.read(control, 1)
    return str(os.getpid())


def budget(client):
    """Return a budget that has been used, so that the workers inherit an open connection."""
    limit = leased.Limit("requests", int(os.environ["LIMIT"]), per=3600)
    result = client(timeout=60).budget(os.environ["BUDGET"], limits=[limit], keyed=True)
    decision = result.decide(key="ann")
    assert asyncio.run(decision) if asyncio.iscoroutine(decision) else decision
    return result


def flask():
    from flask import Flask

    app = Flask(__name__)
    app.get("/<path>")(respond)
    app.wsgi_app = wsgi.RateLimitMiddleware(app.wsgi_app, budget(leased.Client), key=KEY)
    return app


def fastapi():
    from fastapi import FastAPI

    app = FastAPI()
    app.add_middleware(asgi.RateLimitMiddleware, budget=budget(leased.AsyncClient), key=KEY)

    @app.get("/{path}")
    async def view(path: str):
        return respond(path)

    return app


def configure_django():
    from django.conf import settings
    from django.http import HttpResponse
    from django.urls import path

    async def view(request, path):
        return HttpResponse(respond(path))

    settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
    urlpatterns.append(path("<path>", view))


def django_wsgi():
    from django.core.wsgi import get_wsgi_application

    configure_django()
    return wsgi.RateLimitMiddleware(get_wsgi_application(), budget(leased.Client), key=KEY)


def django_asgi():
    from django.core.asgi import get_asgi_application

    configure_django()
    return asgi.RateLimitMiddleware(get_asgi_application(), budget(leased.AsyncClient), key=KEY)
