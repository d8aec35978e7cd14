#!/usr/bin/env bash
# Runs a command beside the brokers that its tests share: scripts/servers.sh default|full COMMAND...
#
# It first installs the servers and programs of that test tier. Inside another such command, it starts nothing.
. "$(dirname "$0")/common.sh"
tier=${1:?usage: scripts/servers.sh default|full COMMAND...}
shift

# The go command and the tests need a quarter less CPU if they collect garbage less often.
export GOGC=400

provide "$tier"
[ -z "${CONSUMER_TEST_SERVERS:-}" ] || exec "$@"

# memory_has_room reports whether /dev/shm can hold and run the tests' programs and data.
memory_has_room() {
	local free options
	read -r free options < <(findmnt --bytes --noheadings --output AVAIL,OPTIONS /dev/shm 2>/dev/null) || return
	[ "$free" -ge $((6 << 30)) ] && [[ $options != *noexec* ]]
}

# The servers sync their files for every table, queue and topic, which is twice as fast in memory.
if [ -z "${TMPDIR:-}" ] && memory_has_room; then
	# The name is the same in each run, because Go reuses a test's result only under the same TMPDIR.
	TMPDIR=/dev/shm/consumer-$(cksum <<<"$PWD" | cut -d' ' -f1)
	mkdir -p "$TMPDIR"
	chmod 1777 "$TMPDIR" # Root runs the servers as nobody.
	trap 'rm -rf "$TMPDIR"' EXIT
	# A cold build could fill the memory.
	export TMPDIR GOTMPDIR=/tmp
fi

go build -o .build/test/ ./internal/testenv/withservers
.build/test/withservers -tier "$tier" "$@"
