#!/usr/bin/env bash
# Creates the database at the first start of a container, and runs the server.
set -euo pipefail

if [ ! -e "$PGDATA/PG_VERSION" ]; then
	user=${POSTGRES_USER:-postgres}
	initdb --username="$user" --pwfile=<(echo "${POSTGRES_PASSWORD:?}") --encoding=UTF8 --no-locale --auth=trust
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
	[ "$user" = postgres ] || postgres --single postgres <<<"CREATE DATABASE \"$user\""
fi
exec postgres -c 'listen_addresses=*' "$@"
