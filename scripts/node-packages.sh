#!/usr/bin/env bash
# Usage: node-packages.sh DIRECTORY
# Installs the packages of DIRECTORY/package.json outside the checkout and prints their node_modules.
. "$(dirname "$0")/common.sh"

dir=$cache/node-$({ node --version && cat "$1/package.json"; } | cksum | cut -d' ' -f1)
if [ ! -d "$dir" ]; then
	say "installing the packages of $1 into $dir"
	mkdir -p "$dir.$$"
	trap 'rm -rf "$dir.$$"' EXIT
	cp "$1/package.json" "$dir.$$"
	npm install --prefix "$dir.$$" --loglevel=error --no-audit --no-fund >&2
	[ -d "$dir" ] || mv "$dir.$$" "$dir" # another test may have been faster
fi
echo "$dir/node_modules"
