#!/usr/bin/env bash
# Runs every linter in scripts/lint, including those after one that fails.
. "$(dirname "$0")/common.sh"

status=0
for linter in scripts/lint/*.sh; do
	say "$linter"
	bash "$linter" || status=1
done
exit "$status"
