"""The command `celery consumer`, which Celery finds through an entry point.

It replaces itself with the host. The host starts it again in two roles: to print the
config at each start and reload, and as each of its workers.
"""

import json
import os
import shutil
import sys
from pathlib import Path
from typing import Any

import click
from celery import Celery
from celery.bin.base import handle_preload_options

from . import _broker, _node
from ._config import config_of
from ._options import Options

# Celery imports this module before the application, which may load a .env file. Such
# variables must not outlive their release in the host's environment.
_ENVIRONMENT = dict(os.environ)
# The variables that stand for Celery's global options.
_VARIABLES = {
    "broker": "CELERY_BROKER_URL",
    "result_backend": "CELERY_RESULT_BACKEND",
    "loader": "CELERY_LOADER",
    "config": "CELERY_CONFIG_MODULE",
    "skip_checks": "CELERY_SKIP_CHECKS",
}
# These options tune parts of Celery's worker that the host does not have.
_IGNORED: dict[str, Any] = {"expose_value": False, "hidden": True}


@click.command(context_settings={"allow_interspersed_args": False})
@click.option("-c", "--concurrency", type=click.IntRange(1), help="Worker processes.")
@click.option("-Q", "--queues", help="Queues to read, separated by commas.")
@click.option("-X", "--exclude-queues", help="Queues not to read.")
@click.option("-I", "--include", help="Further modules with tasks.")
@click.option("-n", "--hostname", help="Name of the node.")
@click.option("-l", "--loglevel", help="Level of Celery's log.")
@click.option("-f", "--logfile", help="File of Celery's log, instead of the host's.")
@click.option("-P", "--pool", help="prefork, or solo for one process.")
@click.option("--time-limit", type=float, help="Default hard limit in seconds.")
@click.option("--soft-time-limit", type=float, help="Default soft limit in seconds.")
@click.option("--max-tasks-per-child", type=int, help="Tasks before a replacement.")
@click.option("--max-memory-per-child", type=int, help="KiB before a replacement.")
@click.option("--declare", is_flag=True, help="Only create queues and exchanges.")
@click.option("-O", "--optimization", **_IGNORED)
@click.option("--prefetch-multiplier", **_IGNORED)
@click.option("--disable-prefetch", is_flag=True, **_IGNORED)
@click.option("--without-gossip", is_flag=True, **_IGNORED)
@click.option("--without-mingle", is_flag=True, **_IGNORED)
@click.option("--without-heartbeat", is_flag=True, **_IGNORED)
@click.option("--role", type=click.Choice(["config", "worker"]), hidden=True)
@click.option("--node-file", type=int, hidden=True)
@click.argument("command", nargs=-1, type=click.UNPROCESSED)
@click.pass_context
@handle_preload_options  # type: ignore[untyped-decorator]
def consumer(
    context: click.Context,
    declare: bool,
    role: str | None,
    node_file: int,
    command: tuple[str, ...],
    **values: Any,  # noqa: ANN401 (the fields of Options)
) -> None:
    """Run the application's tasks on a consumer host, in place of `celery worker`.

    With a COMMAND such as `dlq ls`, run that command of consumer on the same config.
    """
    app, options = context.obj.app, Options(**values)
    root = context.find_root()
    again = [_interpreter(), "-m", "celery", *_app_option(root), "consumer"]
    again += options.arguments()
    if role == "worker":
        _work(app, options, node_file)
    elif role == "config":
        worker_command = [*again, "--role=worker", f"--node-file={node_file}"]
        _print_config(app, options, worker_command, declare)
    elif declare:
        _broker.declare(app, options.select_queues(app))
    else:
        # A broker that the host cannot use is refused before the wait for it.
        _broker.transport_of(app.connection_for_read())
        _become_host(app, again, command or ("run", "--all"), root.params)


def _work(app: Celery, options: Options, node_file: int) -> None:
    # Every command of Celery imports this module, and only a worker needs that one.
    from . import _worker

    node = _node.Node(node_file)
    _worker.serve(_worker.set_up(app, options), node)


def _print_config(
    app: Celery, options: Options, worker_command: list[str], declare: bool
) -> None:
    queues = options.select_queues(app)
    config = config_of(app, options, queues, worker_command)
    if declare:
        _broker.declare(app, queues)
    # The host would expand ${NAME} in a value.
    print("\n" + json.dumps(config).replace("${", "$${"))


def _become_host(
    app: Celery, again: list[str], command: tuple[str, ...], root: dict[str, Any]
) -> None:
    program = shutil.which("consumer")
    if not program:
        raise click.ClickException("the program consumer is not in PATH")
    config_command = [*again, "--role=config", f"--node-file={_node.create_file()}"]
    if command[0] == "run":
        _warn_of_unused_settings(app)
        _broker.wait_for(app)
        config_command.append("--declare")
    variables = {
        variable: str(root[option])
        for option, variable in _VARIABLES.items()
        if root.get(option)
    }
    # This makes SIGQUIT a cold shutdown. Celery has the setting since 5.5.
    grace_s = float(app.conf.get("worker_soft_shutdown_timeout") or 0)
    variables["CONSUMER_COLD_SHUTDOWN"] = f"{grace_s:f}s"
    arguments = [program, f"--app-config={json.dumps(config_command)}", *command]
    sys.stdout.flush()
    os.execve(program, arguments, _ENVIRONMENT | variables)


def _warn_of_unused_settings(app: Celery) -> None:
    if app.conf.worker_send_task_events:
        click.echo("warning: the host's workers send no task events", err=True)
    if app.steps["worker"] or app.steps["consumer"]:
        click.echo("warning: the host's workers start no bootsteps", err=True)


def _app_option(root: click.Context) -> list[str]:
    """Return -A as it was written. Older versions of Celery keep only the object."""
    written, _, _ = root.command.make_parser(root).parse_args(sys.argv[1:])
    name = written.get("app")
    if isinstance(name, str):
        return [f"--app={name}"]
    if root.params["app"] and "CELERY_APP" not in _ENVIRONMENT:
        raise click.ClickException("start this command as `celery -A APP consumer`")
    return []


def _interpreter() -> str:
    """Return Python's path. One inside the release is relative, to follow a deploy."""
    path = Path(sys.executable)
    if path.is_relative_to(Path.cwd()):
        return f"./{path.relative_to(Path.cwd())}"
    return str(path)
