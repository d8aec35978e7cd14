#!/bin/sh
# Runs a tool for go test -toolexec. The output is the tool's own, so the build cache stays shared.
#
# The go command links a test program again for every run, which takes longer than most packages'
# tests. This script keeps the latest programs of each package in .build/linked.
set -eu

# The compiler and the linker need a quarter less CPU if they collect garbage only near 1 GiB.
export GOGC=off GOMEMLIMIT=1GiB
[ "${1##*/}" = link ] || exec "$@"

output='' id='' previous=''
for argument; do
	[ "$previous" != -o ] || output=$argument
	case $argument in -buildid=*) id=${argument#*=} ;; esac
	previous=$argument
done
[ -n "$id" ] || exec "$@"

directory=${0%/*}/../.build/linked/$TOOLEXEC_IMPORTPATH
# The first part of a build id is the go command's hash of the linker, its flags and all its inputs.
kept=$directory/id${id%%/*}
if cp "$kept" "$output" 2>/dev/null; then
	touch -c "$kept"
	exit
fi
"$@"
mkdir -p "$directory"
cp "$output" "$directory/.$$"
mv "$directory/.$$" "$kept"
# Three cover a package's plain build, the race detector and the tag faults.
cd "$directory"
ls -t | tail -n +4 | xargs rm -f
