"""Finds the token that a host makes for its OS user if none is configured."""

import os
import re
from ipaddress import ip_address
from pathlib import Path

# The check of the form keeps a client from sending the content of some other file.
_FORM = re.compile(r"[A-Z2-7]{26,64}")


def user_token(host: str) -> str:
    """Return the token, or "" if there is none or the host may be another machine.

    It is read for each request, because the host may start after the application.
    """
    if not _is_loopback(host):
        return ""
    try:
        state = Path(os.environ.get("XDG_STATE_HOME", ""))
        if not state.is_absolute():
            state = Path.home() / ".local" / "state"
        token = (state / "consumer" / "token").read_text("ascii").strip()
    except (OSError, RuntimeError, ValueError):  # the host's refusal says what to do
        return ""
    return token if _FORM.fullmatch(token) else ""


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
