#!/usr/bin/env bash
# Runs Luacheck on the workflow scripts, each with the files that precede it in the store.
. "$(dirname "$0")/../common.sh"

command -v luacheck >/dev/null || apt_install lua-check || {
	say "install luacheck"
	exit 1
}
cd internal/feature/workflow/lua
for script in *.lua; do
	[[ $script == records.lua || $script == graph.lua ]] && continue
	shared=()
	! grep -q 'advanceAll\|stops' "$script" || shared=(records.lua graph.lua)
	# A script uses only some of the shared functions (211).
	cat "${shared[@]}" "$script" | luacheck --quiet --formatter plain --std lua51 --max-line-length 150 --ignore 211 \
		--read-globals redis key now write --filename "$script" -
done
