"""Writes the messages of Sentry's events to a file."""

from pathlib import Path

from sentry_sdk.envelope import Envelope
from sentry_sdk.transport import Transport

EVENTS = Path(__file__).parent.parent.parent / "events.txt"  # shared by the releases


class FileTransport(Transport):
    def capture_envelope(self, envelope: Envelope) -> None:
        event = envelope.get_event()
        if event and "exception" in event:
            with EVENTS.open("a") as file:
                print(event["exception"]["values"][-1]["value"], file=file)
