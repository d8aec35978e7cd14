#!/usr/bin/env bash
# Installs the BullMQ contender of the benchmarks and prints its directory.
. "$(dirname "$0")/common.sh"

src=$PWD/integration/bench/bullmq
# npm packages stay out of the source tree, where Go tools would walk them.
dir=$PWD/.build/bullmq

mkdir -p "$dir"
cp "$src"/* "$dir"
if ! cmp -s "$src/package-lock.json" "$dir/installed.json"; then
	command -v npm >/dev/null || apt_install npm || {
		say "npm was not found: install Node.js 26 or later"
		exit 1
	}
	(cd "$dir" && npm ci --ignore-scripts --no-audit --no-fund) >&2
	cp "$src/package-lock.json" "$dir/installed.json"
fi
echo "$dir"
