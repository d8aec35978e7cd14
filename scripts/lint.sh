#!/usr/bin/env bash
# Runs every linter in scripts/lint. They run at once, because some compute while others download.
. "$(dirname "$0")/common.sh"

mkdir -p .build/lint
linters=(scripts/lint/*.sh) pids=() status=0
for linter in "${linters[@]}"; do
	bash "$linter" &>".build/lint/${linter##*/}.log" &
	pids+=($!)
done
for i in "${!linters[@]}"; do
	result=ok
	wait "${pids[i]}" || result=FAIL status=1
	cat ".build/lint/${linters[i]##*/}.log"
	say "$result ${linters[i]}"
done
exit "$status"
