"""JSON encoding for the values that applications commonly use."""

import dataclasses
import json
import math
from collections.abc import Callable, Iterator, Mapping, Sequence, Set, ValuesView
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))
_hooks: dict[type, Callable[[Any], object]] = {}


def register_encoder[T](cls: type[T], convert: Callable[[T], object]) -> None:
    """Encode a class and its subclasses as convert(value), in payloads and results."""
    if issubclass(cls, str | int | float | list | tuple | dict):
        raise TypeError(f"{cls.__name__} is encoded as the JSON type that it extends")
    _hooks[cls] = convert


def encode(value: object, *, lenient: bool = False) -> bytes:
    """Encode a value in UTF-8. NaN and infinity are null if lenient, or an error."""
    try:
        text = _ENCODER.encode(value)
    except TypeError, ValueError:
        # The encoder has no hook for keys. It has not consumed any iterator.
        try:
            text = _ENCODER.encode(_simplify(value, lenient))
        except RecursionError:
            raise ValueError("the value is circular or too deep for JSON") from None
    # Only an unpaired surrogate needs the replacement, which is its JSON escape.
    return text.encode(errors="backslashreplace")


def _simplify(value: object, lenient: bool) -> object:
    """Return the value in JSON's own types."""
    if isinstance(value, float):
        return None if lenient and not math.isfinite(value) else value
    if value is None or isinstance(value, str | int):
        return value
    if isinstance(value, list | tuple):
        return [_simplify(item, lenient) for item in value]
    if not isinstance(value, dict):
        return _simplify(_convert(value), lenient)
    members = {_key(key): _simplify(item, lenient) for key, item in value.items()}
    if len(members) < len(value):
        raise ValueError("two keys of a dict have the same text in JSON")
    return members


def _key(key: object) -> str:
    simple = _simplify(key, lenient=False)
    if isinstance(simple, list | dict):
        raise TypeError(f"{type(key).__name__} cannot be the key of a JSON object")
    return simple if isinstance(simple, str) else json.dumps(simple)


def _convert(value: Any) -> object:  # noqa: ANN401 (duck typing)
    classes = type(value).__mro__
    for cls in classes:
        if cls in _hooks:
            return _hooks[cls](value)
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, timedelta):
        return _duration(value)
    if isinstance(value, Decimal | UUID | PurePath):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {f.name: getattr(value, f.name) for f in dataclasses.fields(value)}
    packages = {cls.__module__.partition(".")[0] for cls in classes}
    if "pydantic" in packages and hasattr(value, "model_dump"):
        return value.model_dump(mode="json")
    if "pydantic" in packages and hasattr(value, "__fields__"):  # version 1
        return value.dict()
    if "numpy" in packages and hasattr(value, "tolist"):
        return _numpy(value)
    if isinstance(value, Mapping):
        return dict(value)
    is_binary = isinstance(value, bytes | bytearray | memoryview)
    if isinstance(value, Sequence | Set | ValuesView | Iterator) and not is_binary:
        return list(value)
    name = type(value).__name__
    raise TypeError(f"{name} cannot be encoded as JSON: use register_encoder")


def _duration(value: timedelta) -> str:
    """Return an ISO 8601 duration."""
    sign = "-" if value < timedelta(0) else ""
    value = abs(value)
    days = f"{value.days}D" if value.days else ""
    fraction = f".{value.microseconds:06}".rstrip("0") if value.microseconds else ""
    return f"{sign}P{days}T{value.seconds}{fraction}S"


def _numpy(value: Any) -> object:  # noqa: ANN401 (duck typing)
    # tolist turns times with nanoseconds into bare integers.
    if value.dtype.kind == "M":
        return value.astype(str).tolist()
    if value.dtype.kind == "m":
        return value.astype("timedelta64[us]").tolist()
    return value.tolist()
