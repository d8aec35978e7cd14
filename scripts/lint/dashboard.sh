#!/usr/bin/env bash
# Runs ESLint and the TypeScript checker on the dashboard.
exec "$(dirname "$0")/../dashboard.sh" lint
