#!/usr/bin/env bash
# Runs Luacheck on every Redis script, with the text that precedes it in the store.
. "$(dirname "$0")/../common.sh"

command -v luacheck >/dev/null || apt_install lua-check || {
	say "install luacheck"
	exit 1
}

# check reads the text of a script. The further arguments are the globals that it may read.
check() {
	local name=$1
	shift
	# A script uses only some of the shared functions and variables (211, 212, 231, 311).
	luacheck --quiet --formatter plain --std lua51 --max-line-length 150 --ignore 211 212 231 311 --read-globals redis "$@" --filename "$name" -
}

# expand prints a script of the state store with the files that it includes.
expand() {
	local line name
	while IFS= read -r line; do
		printf '%s\n' "$line"
		[[ $line == '-- @include '* ]] || continue
		for name in ${line#'-- @include '}; do
			expand "$(dirname "$1")/$name.lua"
		done
	done <"$1"
}

is_included() { grep -qE "^-- @include .*\b$(basename "$1" .lua)\b" "$(dirname "$1")"/*.lua; }

# library_script FILE... joins files as the package library does.
library_script() {
	# The driver's own files do not know the function key, so they may use its name.
	echo '-- luacheck: ignore 431/key'
	cat transport/redis/internal/{library/names,script/{lib,keys,keys_gaps},library/inspect}.lua "$@"
	echo 'return operations'
}

failed=0
while read -r script; do
	case $script in
	transport/redis/*/lib.lua | transport/redis/*/keys.lua) ;;
	*/library/queue.lua) library_script "$script" | check "$script" KEYS ARGV cjson || failed=1 ;;
	*/library/records.lua) library_script "$script" "${script%.lua}"_{queue,run,remove,adopt,operator}.lua | check "$script" KEYS ARGV cjson || failed=1 ;;
	*/library/*) ;;
	transport/redis/*/keys_erase.lua | transport/redis/*/keys_close_gaps.lua)
		cat "$(dirname "$script")"/{lib,keys,keys_gaps}.lua "$script" | check "$script" KEYS ARGV cjson || failed=1
		;;
	transport/redis/*/keys_*.lua | transport/redis/*/settle.lua | transport/redis/*/recover.lua)
		cat "$(dirname "$script")"/{lib,keys}.lua "$script" | check "$script" KEYS ARGV cjson || failed=1
		;;
	transport/redis/*) cat "$(dirname "$script")/lib.lua" "$script" | check "$script" KEYS ARGV cjson || failed=1 ;;
	internal/recordstore/*) is_included "$script" || expand "$script" | check "$script" KEYS ARGV || failed=1 ;;
	*/frame.lua | */redisacl/*) check "$script" KEYS ARGV <"$script" || failed=1 ;;
	*) is_included "$script" || expand "$script" | check "$script" key now set write declared lacksKeys shared || failed=1 ;;
	esac
done < <(find internal transport -name '*.lua' | sort)
exit $failed
