#!/usr/bin/env bash
# Runs a command with a working Docker daemon: scripts/docker.sh COMMAND...
#
# If none is running, root on Debian gets docker.io installed and a daemon that exits with the
# command. Its images are kept in the cache directory.
. "$(dirname "$0")/common.sh"

# tidy waits until the containers of an interrupted command are removed, which needs the daemon,
# and then removes their volumes.
tidy() {
	for _ in $(seq 100); do
		[ "$(docker ps --all --quiet 2>/dev/null)" ] || break
		sleep 0.2
	done
	docker volume prune --force >/dev/null 2>&1 || true
}

start() {
	can_install || {
		say "docker does not answer: install it or start it, then run this again"
		exit 1
	}
	# Two daemons would remove each other's networks.
	! pgrep -x dockerd >/dev/null || {
		say "dockerd is running, but docker info cannot reach it"
		exit 1
	}
	command -v dockerd >/dev/null || apt_install docker.io
	command -v docker >/dev/null || apt_install docker-cli # a separate package since Debian 13
	! docker info >/dev/null 2>&1 || return 0 # the package has started it
	local directory=$cache/docker
	mkdir -p "$directory"
	state=$(mktemp -d)
	rm -f "$directory/pid"
	# setsid lets Ctrl-C stop the command before the daemon.
	setsid dockerd --data-root "$directory/data" --exec-root "$state" --pidfile "$directory/pid" >"$directory/log" 2>&1 </dev/null &
	daemon=$!
	trap 'tidy; kill "$daemon" && wait "$daemon"; umount -q "$state"/netns/* 2>/dev/null || true; rm -rf "$state"' EXIT
	for _ in $(seq 300); do
		! docker info >/dev/null 2>&1 || return 0
		kill -0 "$daemon" 2>/dev/null || break
		sleep 0.2
	done
	say "dockerd does not answer: $(tail -20 "$directory/log")"
	exit 1
}

docker info >/dev/null 2>&1 || {
	start
	# Inside a container, testcontainers would otherwise connect to the gateway's ports.
	export TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1
}
"$@"
