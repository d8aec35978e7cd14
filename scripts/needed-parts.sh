#!/usr/bin/env bash
# Prints the command for the parts of the full tier that a change needs: scripts/needed-parts.sh BASE
#
# The change is all that differs from the commit BASE, committed or not. The rules are in needs.txt.
. "$(dirname "$0")/common.sh"
base=$(git merge-base "${1:?usage: scripts/needed-parts.sh BASE}" HEAD)

# parts_for FILE prints the parts of the first rule that matches.
parts_for() {
	local pattern parts
	while read -r pattern parts; do
		# shellcheck disable=SC2053 # The right side is a pattern.
		if [[ $1 == $pattern ]]; then break; fi
	done < <(grep -v '^#' scripts/needs.txt)
	echo "$parts"
}

changed_files() {
	git -c core.quotePath=false diff --name-only --no-renames "$base"
	git -c core.quotePath=false ls-files --others --exclude-standard
}

parts=$(changed_files | while read -r file; do parts_for "$file"; done | tr ' ' '\n' | sort -u | xargs)
case " $parts " in
"  ") echo "# This change needs only .ci/run." ;;
*" full "*) echo "make test-full" ;;
*) echo "make test-full PARTS='$parts'" ;;
esac
