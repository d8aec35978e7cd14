"""Runs no-op jobs, or publishes as many as argv says."""

import os
import sys

from goconsumer import Job, NewJob, RedisQueue, Worker


def noop(job: Job) -> None:
    pass


async def async_noop(job: Job) -> None:
    pass


if len(sys.argv) > 1:
    import redis

    queue = RedisQueue(redis.from_url(os.environ["REDIS_URL"]), "bench")
    queue.publish_batch(NewJob("noop", {"n": n}) for n in range(int(sys.argv[1])))
else:
    worker = Worker()
    worker.handle("noop")(async_noop if "CONCURRENCY" in os.environ else noop)
    worker.run()
