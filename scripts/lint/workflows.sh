#!/usr/bin/env bash
# Runs actionlint on the GitHub workflows.
. "$(dirname "$0")/../common.sh"

actionlint=$(go_tool github.com/rhysd/actionlint/cmd/actionlint 1.7.12)
"$actionlint" .github/workflows/*.yml
