"""Uses the client on a real host, and prints what it sees. argv: URL TOKEN NAME"""

import sys
from datetime import datetime, timedelta, timezone

from goconsumer import ApiError, Client, NewJob, ResultNotStored, Schedule

client = Client(sys.argv[1], sys.argv[2])


def large_payload() -> None:
    print("ran in", client.wait(client.publish(NewJob("pid", ["世" * 5_000_000]))))


def large_result() -> None:
    try:
        client.wait(client.publish(NewJob("echo", ["x" * 70_000])))
    except ResultNotStored as error:
        print(error)


def reschedule() -> None:
    job = client.publish(NewJob("echo", ["moved"], delay_ms=3_600_000))
    later = datetime.now(timezone(timedelta(hours=8))) + timedelta(days=800)
    client.reschedule(job, at=later)
    due = datetime.fromisoformat(client.get(job)["run_at"][:19] + "+00:00")
    print("due as asked:", abs(due - later) < timedelta(minutes=1))
    client.reschedule(job, delay_ms=0)
    print(client.wait(job))


def schedules() -> None:
    yearly = Schedule("s", "echo", [1], cron="@yearly", timezone="Europe/Berlin")
    print(client.create_schedule(yearly)["timezone"])
    try:
        client.create_schedule(yearly)
    except ApiError as error:
        print(error.status)
    print(client.pause_schedule("s")["paused"])
    print(client.save_schedule(Schedule("s", "echo", [2], every="300d"))["paused"])
    print(client.resume_schedule("s")["paused"])
    print(client.wait(client.run_schedule("s")))
    for n in range(1000):
        client.save_schedule(Schedule(f"more-{n}", "pid", cron="@yearly"))
    print(len(list(client.schedules())), len(list(client.schedules(type="echo"))))
    client.delete_schedule("s")
    try:
        client.get_schedule("s")
    except ApiError as error:
        print(error.status)


globals()[sys.argv[3]]()
