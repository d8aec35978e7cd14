"""A Celery application that knows nothing of consumer."""

import json
import os

from celery import Celery

app = Celery("shop", include=["shop.tasks"])
app.conf.update(json.loads(os.environ["SETTINGS"]))
