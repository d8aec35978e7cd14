#!/bin/sh
# Appends the job to the file $LEDGER, and fails while $LEDGER.fail exists.
printf '%s\n' "$(cat)" >>"$LEDGER"
if [ -e "$LEDGER.fail" ]; then
	echo "told to fail" >&2
	exit 75
fi
