#!/usr/bin/env bash
# Runs ShellCheck on the scripts.
. "$(dirname "$0")/../common.sh"

command -v shellcheck >/dev/null || apt_install shellcheck || {
	say "install shellcheck"
	exit 1
}
shellcheck --external-sources --source-path=SCRIPTDIR --severity=warning .ci/run scripts/*.sh scripts/lint/*.sh integration/producers/testdata/handlers/*.sh
