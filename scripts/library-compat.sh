#!/usr/bin/env bash
# Runs the unit tests of the last release's PHP, Python and Node libraries against the libraries of this tree.
. "$(dirname "$0")/common.sh"

release=$(scripts/baseline.sh 69fe5c6)
type -P phpunit >/dev/null || apt_install phpunit || {
	say "install phpunit"
	exit 1
}
python=$(scripts/brokers.sh python-packages)/python-with-packages
modules=$(scripts/node-packages.sh integration/node/testdata)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for language in php python; do
	cp -r "sdk/$language" "$work"
	rm -r "$work/$language/tests"
	cp -r "$release/sdk/$language/tests" "$work/$language"
done
cp -r "$release/integration/node/testdata/project" "$work/node"
mkdir "$work/node/node_modules"
cp -r sdk/node "$work/node/node_modules/goconsumer"
# Node also looks for packages in parent directories.
ln -s "$modules" "$work/node_modules"

nest=integration/frameworks/testdata/bullmq
mkdir -p "$work/nest/project/node_modules"
ln -s "$(scripts/node-packages.sh $nest/nest11)" "$work/nest/node_modules"
cp -r sdk/node "$work/nest/project/node_modules/goconsumer"
cp "$release/$nest/module/registration.test.js" "$work/nest/project"

status=0
(cd "$work/php" && phpunit --bootstrap=autoload.php --do-not-cache-result --fail-on-warning --fail-on-empty-test-suite tests) || status=1
(cd "$work/python" && "$python" -m unittest discover --start-directory=tests) || status=1
(cd "$work/node" && "$modules/.bin/jest" --runInBand --cacheDirectory="$work/cache") || status=1
(cd "$work/nest/project" && node --test-reporter=spec registration.test.js) || status=1
exit "$status"
