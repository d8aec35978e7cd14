#!/usr/bin/env bash
# Development tools for the dashboard. They need Node.js; building consumer does not.
#
#   scripts/dashboard.sh lint     run eslint and tsc, and check assets/third_party against the lock file
#   scripts/dashboard.sh vendor   refresh assets/third_party from the lock file
#   scripts/dashboard.sh axe      print the path of axe-core, for the browser tests
. "$(dirname "$0")/common.sh"

src=$PWD/internal/web/dashboard
# npm packages stay out of the source tree, where Go tools would walk them.
tools=$PWD/.build/dashboard

install() (
	mkdir -p "$tools"
	exec 9>"$tools/lock"
	flock 9 # The linter and the browser tests may run at once.
	cmp -s "$src/package-lock.json" "$tools/installed.json" && return
	command -v npm >/dev/null || apt_install npm || {
		say "npm was not found: install Node.js 26 or later"
		exit 1
	}
	cp "$src/package.json" "$src/package-lock.json" "$tools"
	(cd "$tools" && npm ci --ignore-scripts --no-audit --no-fund) >&2
	find "$tools/node_modules" -name '*.go' -delete # gofmt would check them
	cp "$src/package-lock.json" "$tools/installed.json"
)

# vendor DIR copies the browser libraries and their licences to DIR.
vendor() {
	local from=$tools/node_modules name
	mkdir -p "$1"
	sed '/^\/\/# sourceMappingURL/d' "$from/preact/dist/preact.mjs" >"$1/preact.min.js"
	sed '/^\/\/# sourceMappingURL/d; s|from"preact"|from"./preact.min.js"|' "$from/preact/hooks/dist/hooks.mjs" >"$1/hooks.min.js"
	cp "$from/htm/dist/htm.module.js" "$1/htm.min.js"
	{ cat "$from/uplot/dist/uPlot.iife.min.js" && echo 'export default uPlot;'; } >"$1/uplot.min.js"
	cp "$from/uplot/dist/uPlot.min.css" "$1/uplot.min.css"
	# The bundle includes graphlib, which has the same licence text.
	sed '/^\/\/# sourceMappingURL/d; s|dagre.esm.js.LEGAL.txt|LICENSE.dagre|' "$from/@dagrejs/dagre/dist/dagre.esm.js" >"$1/dagre.min.js"
	for name in preact htm uplot @dagrejs/dagre; do cp "$from/$name/LICENSE" "$1/LICENSE.${name#*/}"; done
}

lint() {
	cd "$tools"
	rm -rf assets expected
	vendor expected
	diff -rq expected "$src/assets/third_party"
	cp -r "$src/assets" "$src/eslint.config.js" "$src/tsconfig.json" .
	echo 'export * from "preact";' >assets/third_party/preact.min.d.ts
	echo 'export * from "preact/hooks";' >assets/third_party/hooks.min.d.ts
	echo 'export { default } from "htm";' >assets/third_party/htm.min.d.ts
	echo 'export { default } from "uplot";' >assets/third_party/uplot.min.d.ts
	echo 'export * from "@dagrejs/dagre";' >assets/third_party/dagre.min.d.ts
	node_modules/.bin/eslint assets
	node_modules/.bin/tsc
}

case ${1:-} in
lint) install; lint ;;
vendor) install; vendor "$src/assets/third_party" ;;
axe) install; echo "$tools/node_modules/axe-core/axe.min.js" ;;
*) echo "usage: scripts/dashboard.sh lint|vendor|axe" >&2; exit 64 ;;
esac
