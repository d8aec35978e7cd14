"""Load your application once. Then read one job per line and write one reply."""

import json
import sys
from typing import Any


def handle(job: dict[str, Any]) -> str:
    if "name" not in job["payload"]:
        raise ValueError("payload has no name")
    return f"Hello, {job['payload']['name']}"


for line in sys.stdin.buffer:
    job = json.loads(line)
    try:
        reply = {"status": "SUCCESS", "result": handle(job)}
    except Exception as error:
        reply = {"status": "RETRY", "error": str(error)}
    # The first newline ends any unfinished line that the handler printed.
    print("\n" + json.dumps({"jobId": job["jobId"], **reply}), flush=True)
