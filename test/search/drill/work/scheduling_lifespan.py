"""A FastAPI application that schedules in its web workers, as the manual of 0.8.0 advised."""

import asyncio
import contextlib
import os

from async_work import report
from fastapi import FastAPI

import holdfast


@contextlib.asynccontextmanager
async def lifespan(app: FastAPI):
    async with holdfast.AsyncClient() as client:
        job = asyncio.create_task(
            client.schedule(os.environ["JOB"], os.environ["CRON"], report, drain=600, catch_up=3600)
        )
        yield
    await job


app = FastAPI(lifespan=lifespan)
