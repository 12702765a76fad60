from contextlib import asynccontextmanager

import libraft
from counters import Counters
from fastapi import FastAPI, Header, Request
from fastapi.responses import PlainTextResponse


@asynccontextmanager
async def lifespan(app):
    async with libraft.connect(Counters, directory="counters-data", timeout=20) as counters:
        yield {"counters": counters}


app = FastAPI(lifespan=lifespan)


@app.post("/counters/{name}")
async def add(request: Request, name: str, by: int, idempotency_key: str = Header()):
    return await request.state.counters.add.options(idempotency_key=idempotency_key).aio(name, by)


@app.get("/counters/{name}")
async def get(request: Request, name: str):
    return await request.state.counters.get.aio(name)


@app.exception_handler(libraft.CommandError)
async def refused(request, error):
    return PlainTextResponse(error.message, 409)


@app.exception_handler(libraft.Error)
async def failed(request, error):
    may_repeat = error.retriable or error.outcome == libraft.Outcome.UNKNOWN
    statuses = {"INVALID_ARGUMENT": 400, "ALREADY_APPLIED": 410, "IDEMPOTENCY_CONFLICT": 422}
    status = statuses.get(error.code.name, 503 if may_repeat else 500)
    return PlainTextResponse(error.message, status)
