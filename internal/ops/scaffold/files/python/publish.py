"""Publish a job and wait for its result."""

import os

from goconsumer import Client, NewJob

client = Client(os.environ.get("CONSUMER_URL", "http://127.0.0.1:9090"))
job = client.publish(NewJob("order.close", {"id": 7}))
print("closed order", client.wait(job)["closed"])
