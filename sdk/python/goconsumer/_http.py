"""Opens the connections of a Client."""

import os
import ssl
import time
from collections.abc import Hashable
from functools import lru_cache
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import SplitResult

_TRUST_RELOAD_S = 60


def connect(url: SplitResult, timeout: float) -> HTTPConnection:
    """Return a connection that opens with its first request."""
    if url.scheme != "https":
        return HTTPConnection(url.netloc, timeout=timeout)
    trust = (
        os.getenv("SSL_CERT_FILE"),
        os.getenv("SSL_CERT_DIR"),
        time.monotonic() // _TRUST_RELOAD_S,
    )
    return HTTPSConnection(url.netloc, timeout=timeout, context=_tls_context(trust))


@lru_cache(maxsize=1)
def _tls_context(_trust: Hashable) -> ssl.SSLContext:
    """Share a context, because loading the certificates costs more than a request."""
    # Applications replace this function to change whom http.client trusts (PEP 476).
    return ssl._create_default_https_context()
