#!/usr/bin/env bash
# Prints a directory with the source of the release that this tree must stay compatible with.
. "$(dirname "$0")/common.sh"

release=aac609e
directory=$cache/release-$release
if [ ! -d "$directory" ]; then
	git cat-file -e "$release^{commit}" || {
		say "commit $release is not in this clone: run git fetch --unshallow"
		exit 1
	}
	mkdir -p "$directory.$$"
	git archive "$release" | tar -x -C "$directory.$$"
	mv "$directory.$$" "$directory"
fi
echo "$directory"
