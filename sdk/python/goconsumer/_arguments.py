"""The payload of a Django or Celery task."""

from .outcome import Fail


def check_arguments(payload: object) -> None:
    """Raise Fail unless the payload has nothing but args and kwargs."""
    kinds = {"args": list, "kwargs": dict}
    if not isinstance(payload, dict) or not all(
        isinstance(value, kinds.get(key, ())) for key, value in payload.items()
    ):
        raise Fail('the payload of a task must be like {"args": [], "kwargs": {}}')
