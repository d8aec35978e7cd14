"""The job handlers. Load your application at the top, once."""

from goconsumer import Fail, Job, Worker

worker = Worker()


@worker.handle("order.close")
def close_order(job: Job) -> dict[str, int]:
    if "id" not in job.payload:
        # Fail makes a dead letter. Other exceptions are retried.
        raise Fail("payload has no id")
    job.log(f"closing order {job.payload['id']}")
    return {"closed": job.payload["id"]}


if __name__ == "__main__":
    worker.run()
