#!/usr/bin/env bash
# Lints and type-checks the PHP, Python and JavaScript workers.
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

python_tools=(ruff==0.17.5 mypy==2.4.1)
node_tools=(@biomejs/biome@2.6.9 typescript@7.0.2 @types/node@26.6.6)
tools=$cache/tools/workers-$(echo "${python_tools[*]} ${node_tools[*]} $(pip3 --version)" | cksum | cut -d' ' -f1)
if [ ! -e "$tools/installed" ]; then
	say "installing linters into $tools"
	pip3 install --quiet --upgrade --no-compile --target "$tools/python" "${python_tools[@]}"
	npm install --loglevel=error --no-audit --no-fund --prefix "$tools" "${node_tools[@]}"
	touch "$tools/installed"
fi
export PATH=$tools/python/bin:$tools/node_modules/.bin:$PATH PYTHONPATH=$tools/python

for file in examples/workers/*.php integration/workers/testdata/*.php; do
	php -l "$file" >/dev/null
	phpcs --standard=PSR12 "$file"
done

# The RabbitMQ test producers are single-file scripts, and their libraries ship no types.
producers=transport/amqp/testdata/producers
php -l "$producers/publish.php" >/dev/null
phpcs --standard=PSR12 --exclude=PSR1.Files.SideEffects "$producers"
ruff check --quiet --no-cache --select E,F,I,B,UP,ANN --target-version py310 "$producers"
mypy --strict --ignore-missing-imports --no-error-summary --cache-dir "$tools/mypy" "$producers"

cd examples/workers
ruff check --quiet --no-cache --select E,F,I,B,UP,ANN .
mypy --strict --no-error-summary --cache-dir "$tools/mypy" .
biome lint --error-on-warnings worker.mjs
tsc --noEmit --strict --allowJs --checkJs --skipLibCheck --module nodenext --typeRoots "$tools/node_modules/@types" --types node worker.mjs
