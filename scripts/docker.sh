#!/usr/bin/env bash
# Runs a command with a docker that answers: scripts/docker.sh COMMAND...
#
# Where none does and this is root on a Debian, its docker.io is installed and a daemon
# started that ends with the command. Its images are kept in
# the cache directory.
. "$(dirname "$0")/common.sh"

# The containers of a command that was interrupted are removed a moment later, which needs
# the daemon, and their volumes after them.
tidy() {
	for _ in $(seq 100); do
		[ "$(docker ps --all --quiet 2>/dev/null)" ] || break
		sleep 0.2
	done
	docker volume prune --force >/dev/null 2>&1 || true
}

start() {
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || {
		say "docker does not answer: install it or start it, then run this again"
		exit 1
	}
	# Two would take each other's networks away.
	! pgrep -x dockerd >/dev/null || {
		say "a dockerd is running, but docker info has no answer of it"
		exit 1
	}
	command -v dockerd >/dev/null || apt_install docker.io
	command -v docker >/dev/null || apt-get install -y -qq docker-cli >&2 # a package of its own from Debian 13 on
	! docker info >/dev/null 2>&1 || return 0 # it was started all the same
	local directory=$cache/docker
	mkdir -p "$directory"
	state=$(mktemp -d)
	rm -f "$directory/pid"
	# A session of its own, so that Ctrl-C ends what uses it first.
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
	# Else testcontainers, where this machine is a container itself, asks its gateway for ports.
	export TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1
}
"$@"
