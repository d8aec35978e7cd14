"""The application's broker, as an entry of the host's transports."""

import os
import ssl
import sys
from typing import Any
from urllib.parse import parse_qsl, quote, urlencode, urlsplit

from celery import Celery
from click import ClickException
from kombu import Connection, Queue
from kombu.common import Broadcast
from kombu.utils.url import parse_url

_REDIS = ("redis", "rediss", "sentinel")
_AMQP = ("amqp", "amqps", "pyamqp", "librabbitmq")
# The host's TLS keys, by the names that the Redis and AMQP clients give them.
_TLS_FILES = {"ca_certs": "ca", "certfile": "cert", "keyfile": "key"}


def is_redis(connection: Connection) -> bool:
    return connection.transport_cls in _REDIS


def transport_of(connection: Connection) -> dict[str, Any]:
    """Return the keys url and tls."""
    if getattr(connection, "credential_provider", None):
        raise ClickException("the host needs a password, not a credential_provider")
    if is_redis(connection):
        transport: dict[str, Any] = {"url": _redis_url(connection)}
    elif connection.transport_cls in _AMQP:
        transport = {"url": _amqp_url(connection)}
    else:
        raise ClickException(
            f"the broker must be Redis or RabbitMQ, not {connection.transport_cls}"
        )
    tls = _tls_of(connection.ssl) if isinstance(connection.ssl, dict) else {}
    return transport | {"tls": tls} if tls else transport


def _redis_url(connection: Connection) -> str:
    if (connection.hostname or "").startswith("socket://"):
        parts = urlsplit(str(connection.hostname))
        database = dict(parse_qsl(parts.query)).get("virtual_host", "0")
        login, at, _ = parts.netloc.rpartition("@")
        return f"unix://{login}{at}{parts.path}?db={database}"
    scheme = "rediss" if connection.ssl else "redis"
    database = str(connection.virtual_host).strip("/") or "0"
    login = _login(connection.userid, connection.password)
    if connection.transport_cls != "sentinel":
        # kombu tries several URLs in turn. They are separate servers to the host.
        if len(set(connection.alt)) > 1:
            raise ClickException("the broker has several Redis URLs: use Sentinel")
        address = _address(connection.hostname, connection.port or 6379)
        return f"{scheme}://{login}{address}/{database}"
    options = connection.transport_options
    sentinel = options.get("sentinel_kwargs") or {}
    query = {
        "master": options.get("master_name"),
        "sentinel_username": sentinel.get("username"),
        "sentinel_password": sentinel.get("password"),
    }
    present = urlencode({name: value for name, value in query.items() if value})
    addresses = _addresses(connection, 26379)
    return f"{scheme}+sentinel://{login}{addresses}/{database}?{present}"


def _amqp_url(connection: Connection) -> str:
    is_tls = connection.ssl or connection.transport_cls == "amqps"
    scheme, port = ("amqps", 5671) if is_tls else ("amqp", 5672)
    login = _login(connection.userid or "guest", connection.password or "guest")
    vhost = quote(connection.virtual_host, safe="")
    url = f"{scheme}://{login}{_addresses(connection, port)}/{vhost}"
    if connection.login_method == "EXTERNAL":
        return url + "?auth_mechanism=external"
    return url


def _login(user: str | None, password: str | None) -> str:
    if not user and not password:
        return ""
    return f"{quote(user or '', safe='')}:{quote(password or '', safe='')}@"


def _addresses(connection: Connection, default_port: int) -> str:
    servers = [parse_url(url) for url in connection.alt]
    pairs = [(server["hostname"], server["port"]) for server in servers]
    pairs = pairs or [(connection.hostname, connection.port)]
    addresses = [_address(host, port or default_port) for host, port in pairs]
    return ",".join(dict.fromkeys(addresses))


def _address(host: str | None, port: int) -> str:
    host = host or "localhost"
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _tls_of(options: dict[str, Any]) -> dict[str, object]:
    options = {name.removeprefix("ssl_"): value for name, value in options.items()}
    tls: dict[str, object] = {
        ours: os.path.abspath(options[theirs])
        for theirs, ours in _TLS_FILES.items()
        if options.get(theirs)
    }
    if options.get("server_hostname"):
        tls["server_name"] = options["server_hostname"]
    if options.get("cert_reqs") in (ssl.CERT_NONE, "none"):
        tls["insecure"] = True
    return tls


def wait_for(app: Celery) -> None:
    """Wait for the broker, as a Celery worker does at its start."""

    def report(error: Exception, wait_s: float) -> None:
        print(f"no broker, next try in {wait_s} s: {error}", file=sys.stderr)

    with app.connection_for_read() as connection:
        connection.ensure_connection(report, app.conf.broker_connection_max_retries)


def declare(app: Celery, queues: list[Queue]) -> None:
    """Create the queues, exchanges and bindings that a Celery worker would create."""
    with app.connection_for_read() as connection:
        for queue in queues:
            queue(connection.default_channel).declare()
        if not is_redis(connection):
            _declare_delays(app, connection)


def _declare_delays(app: Celery, connection: Connection) -> None:
    """With quorum queues, producers send a task with an eta to these exchanges."""
    try:
        from celery.utils.quorum_queues import detect_quorum_queues
        from kombu.transport import native_delayed_delivery as delays
    except ImportError:
        # Celery has them since 5.5.
        return
    has_quorum_queues, _ = detect_quorum_queues(app, "amqp")
    if not has_quorum_queues:
        return
    queue_type = app.conf.broker_native_delayed_delivery_queue_type
    delays.declare_native_delayed_delivery_exchanges_and_queues(connection, queue_type)
    for queue in app.amqp.queues.values():
        if not isinstance(queue, Broadcast):
            # A queue that another worker reads may not exist yet.
            queue(connection.default_channel).declare()
            delays.bind_queue_to_native_delayed_delivery_exchange(connection, queue)
