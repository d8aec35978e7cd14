#!/usr/bin/env bash
# Lints and type-checks the PHP, Python and JavaScript libraries and workers, and the test
# producers, which add Ruby and Java.
# With --write, it regenerates sdk/node/types from the JSDoc comments.
. "$(dirname "$0")/../common.sh"

need() {
	command -v "$1" >/dev/null || apt_install "$2" || {
		say "install $2"
		exit 1
	}
}
need phpcs php-codesniffer
need pip3 python3-pip
need npm npm
need rubocop rubocop

python_tools=(ruff==0.17.8 mypy==2.5.0)
node_tools=(@biomejs/biome@2.6.12 typescript@7.1.2 @types/node@26.6.13)
tools=$cache/tools/workers-$(echo "${python_tools[*]} ${node_tools[*]} $(pip3 --version)" | cksum | cut -d' ' -f1)
if [ ! -e "$tools/installed" ]; then
	say "installing linters into $tools"
	pip3 install --quiet --upgrade --no-compile --target "$tools/python" "${python_tools[@]}"
	npm install --loglevel=error --no-audit --no-fund --prefix "$tools" "${node_tools[@]}"
	touch "$tools/installed"
fi
export PATH=$tools/python/bin:$tools/node_modules/.bin:$PATH PYTHONPATH=$tools/python

sources=(sdk examples/workers internal/ops/scaffold/files integration/workers/testdata)

# Debian packages no PHP type checker. strict_types enforces the declared types in the tests.
php_sources=("${sources[@]}" integration/frameworks/testdata/laravel)
find "${php_sources[@]}" -name '*.php' -print0 | xargs -0 -n1 php -l >/dev/null
phpcs --standard=PSR12 --extensions=php "${php_sources[@]}"

# The RabbitMQ test producers are single-file scripts for Debian's Python, and their libraries ship no types.
producers=transport/amqp/testdata/producers
php -l "$producers/publish.php" >/dev/null
phpcs --standard=PSR12 --exclude=PSR1.Files.SideEffects "$producers"
ruff check --quiet --no-cache --select E,F,I,B,UP,ANN --target-version py311 "$producers"
mypy --strict --ignore-missing-imports --no-error-summary --cache-dir "$tools/mypy" "$producers"

ruff check --quiet --no-cache --isolated --select E,F,I,B,UP,ANN --target-version py315 integration/workers/testdata/protocol1
python=$(scripts/brokers.sh python-packages)/python-with-packages
for dir in sdk/python examples/workers internal/ops/scaffold/files/python integration/workers/testdata/python \
	integration/frameworks/testdata/{django,django-stock,celery,celery-suite} integration/bench/celery; do
	ruff check --quiet --no-cache --isolated --select E,F,I,B,UP,ANN --target-version py315 "$dir"
	MYPYPATH=sdk/python mypy --config-file scripts/lint/mypy.ini --strict --python-version 3.15 --python-executable "$python" --no-error-summary --cache-dir "$tools/mypy" "$dir"
done

# The producers of other systems are single-file programs. Some of their libraries ship no types.
producers=integration/producers/testdata
php -l "$producers/symfony_send.php" >/dev/null
phpcs --standard=PSR12 --extensions=php --exclude=PSR1.Files.SideEffects,PSR1.Classes.ClassDeclaration "$producers"
ruff check --quiet --no-cache --isolated --select E,F,I,B,UP,ANN --target-version py315 "$producers"
python=$(scripts/brokers.sh python-producers)/python-with-producers
MYPYPATH=sdk/python mypy --strict --ignore-missing-imports --python-executable "$python" --no-error-summary --cache-dir "$tools/mypy-producers" "$producers"
rubocop --force-default-config --disable-pending-cops --cache false --format quiet "$producers"/*.rb
javac=$(scripts/brokers.sh debezium)/javac-with-debezium
"$javac" -Xlint:all,-path -Werror -proc:none -d .build/classes "$producers"/*.java

check_js() {
	tsc --strict --allowJs --checkJs --skipLibCheck --module nodenext --typeRoots "$tools/node_modules/@types" --types node "$@"
}

check_js --noEmit "$producers"/handlers/*.mjs
biome lint --error-on-warnings "$producers"/handlers/*.mjs

# The templates and test programs import the library from where a project has it.
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
# The NestJS module finds its peer dependencies in a parent directory.
nest=integration/frameworks/testdata/bullmq
mkdir "$project/nest"
ln -s "$(scripts/node-packages.sh $nest/nest11)" "$project/nest/node_modules"
cp -r sdk/node "$project/nest/library"
# FakeClient marks its overrides as internal, so that they keep the signatures of Client.
check_js --declaration --stripInternal --emitDeclarationOnly --outDir "$project/types" "$project"/nest/library/{index.js,lib/nestjs/index.js}
check_js --noEmit "$project/nest/library/lib/nestjs/cli.cjs"
cp sdk/node/lib/nestjs/worker-host.d.cts "$project/types/lib/nestjs"
# These files are not exported.
rm "$project"/types/lib/{batch,binary,call,channel,checkpoint,connection,context,dispatcher,envelope,json,output,reply,sentry,session,signal,socket-channel,termination,trial,user-token}.d.cts
rm "$project"/types/lib/nestjs/{bullmq-queue,host-config,host-process,inspect,log,orphans,placement,supervisor,timers,unsupported,versions}.d.cts
rm "$project"/types/lib/redis-layout.d.cts
[ "${1:-}" != --write ] || cp -r "$project/types" sdk/node
diff -ru sdk/node/types "$project/types" || {
	say "run scripts/lint/workers.sh --write"
	exit 1
}
mkdir "$project/node_modules"
cp -r sdk/node "$project/node_modules/goconsumer"
cp -r sdk/node "$project/goconsumer"
cp -r internal/ops/scaffold/files/node/* integration/workers/testdata/node "$project"
cp examples/workers/worker.mjs "$project/example.mjs"
check_js --noEmit examples/workers/worker.mjs integration/node/testdata/wait.mjs "$project"/{worker,publish}.mjs "$project"/node/*.mjs
(cd "$project" && biome lint --error-on-warnings ./*.mjs node goconsumer/index.* goconsumer/lib)

# These projects find their packages in a parent directory.
for dir in integration/node/testdata examples/nestjs; do
	mkdir -p "$project/$dir"
	cp -r "$dir" "$project/$dir/source"
	ln -s "$(scripts/node-packages.sh "$dir")" "$project/$dir/node_modules"
done
(cd "$project/integration/node/testdata/source/project" && check_js --noEmit ./*.*js ./*.ts unit/*.js && biome lint --error-on-warnings .)
# Dependency injection needs imports that look like those of types alone.
(cd "$project/examples/nestjs/source" && ../node_modules/.bin/tsc --noEmit &&
	echo '{"javascript": {"parser": {"unsafeParameterDecoratorsEnabled": true}}}' >biome.json &&
	biome lint --error-on-warnings --skip=style/useImportType src)
cp -r "$nest/app" "$nest/generated" "$nest/module" "$project/nest"
(cd "$project/nest" && cp ../examples/nestjs/source/biome.json . && biome lint --error-on-warnings --skip=style/useImportType app/src generated/src module)
biome lint --error-on-warnings "$nest"/operator/*.js
biome lint --error-on-warnings integration/upgrade/testdata/nestjs/app.cjs

bullmq=$(scripts/bullmq.sh)
(cd "$bullmq" && check_js --noEmit ./*.mjs && biome lint --error-on-warnings ./*.mjs)
