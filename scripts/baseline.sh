#!/usr/bin/env bash
# Usage: baseline.sh [RELEASE...]
# Prints a directory with the source of each release. The default is the last release.
. "$(dirname "$0")/common.sh"

[ $# -gt 0 ] || set -- 8a2ca18b
for release; do
	directory=$cache/release-$release
	if [ ! -d "$directory" ]; then
		git cat-file -e "$release^{commit}" || {
			say "commit $release is not in this clone: run git fetch --unshallow"
			exit 1
		}
		mkdir -p "$directory.$$"
		git archive --prefix="release-$release/" "$release" | tar -x -C "$directory.$$"
		# The move fails if another run has extracted the release meanwhile.
		mv "$directory.$$/release-$release" "$cache" 2>/dev/null || [ -d "$directory" ]
		rm -rf "$directory.$$"
	fi
	echo "$directory"
done
