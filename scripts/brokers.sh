#!/usr/bin/env bash
# Finds or installs the servers and programs that tests need. Progress goes to stderr.
#
#   scripts/brokers.sh NAME                     provides one; for a broker, prints its directory
#   eval "$(scripts/brokers.sh env [full])"     provides those of a test tier and sets PATH
#
# A program in PATH is preferred, and root gets Debian's packages. For other users, env runs the four brokers
# in containers, and without Docker they come from conda-forge. Kafka comes from the jars in kafka/pom.xml.
# Debezium and the schema registry come from Maven too.
# redis8, valkey and rabbitmq4 come from conda-forge, through micromamba, or else from an image.
# Oracle MySQL, the newest PostgreSQL and oauth2-proxy come only from conda-forge.
#
# env lists what it provided in CONSUMER_REQUIRE_BROKERS (rabbitmq as amqp), and fails only
# if something that was already listed there is unavailable.
#
# To add a dependency, write provide_NAME and add NAME to a tier.
. "$(dirname "$0")/common.sh"

default_tier="redis rabbitmq kafka postgres"
full_tier="$default_tier redis8 valkey rabbitmq4 mariadb mysql pgbouncer postgres-newest php php-frameworks node sdk-tools python-packages django6 chromium nginx oauth2-proxy prometheus amqp-clients"
full_tier+=" schema-registry debezium python-producers sidekiq symfony-messenger"
full_tier+=" laravel-newest celery-oldest celery-suite migration-tools"
frameworks_tier="redis postgres laravel-newest python-packages django6"

provide_mariadb() { packaged mariadb-server has_program mariadbd /usr/sbin/mariadbd; }
provide_pgbouncer() { packaged pgbouncer has_program pgbouncer /usr/sbin/pgbouncer; }
provide_php() { packaged "php-cli php-redis" php -r 'exit(extension_loaded("redis") ? 0 : 1);'; }
provide_php-frameworks() {
	packaged "composer phpunit php-laravel-framework php-doctrine-orm php-predis php-pgsql php-mysql php-redis php-zip" php -r '
		$files = ["Illuminate", "Doctrine/ORM", "Predis", "PHPUnit/Framework"];
		$missing = array_filter($files, fn ($dir) => !stream_resolve_include_path($dir));
		exit($missing || array_diff(["pdo_pgsql", "pdo_mysql", "redis", "zip"], get_loaded_extensions()) ? 1 : 0);'
}
provide_node() { packaged nodejs has_program node; }
provide_sdk-tools() {
	packaged composer has_program composer && packaged npm has_program npm && packaged python3-pip has_program pip3 &&
		packaged php-guzzlehttp-promises test -d /usr/share/php/GuzzleHttp/Promise
}
provide_chromium() { packaged chromium has_program chromium; }
provide_nginx() { packaged nginx has_program nginx /usr/sbin/nginx; }
provide_prometheus() { packaged prometheus has_program prometheus; }
provide_amqp-clients() {
	packaged "python3-kombu python3-pika" /usr/bin/python3 -c "import kombu, pika" &&
		packaged "php-cli php-amqp php-amqplib php-bcmath php-mbstring" test -d /usr/share/php/PhpAmqpLib
}
provide_sidekiq() { packaged "ruby-sidekiq ruby-activejob" ruby -r sidekiq -r active_job -e ''; }
provide_symfony-messenger() {
	packaged "php-cli php-amqp php-symfony-amqp-messenger php-symfony-serializer php-symfony-property-access" php -r '
		$files = ["Messenger/Bridge/Amqp", "Serializer", "PropertyAccess"];
		$missing = array_filter($files, fn ($dir) => !stream_resolve_include_path("Symfony/Component/$dir"));
		exit($missing || !extension_loaded("amqp") ? 1 : 0);'
}

# packaged PACKAGES CHECK... installs Debian packages unless the check succeeds.
packaged() {
	local packages
	read -ra packages <<<"$1"
	"${@:2}" &>/dev/null || { apt_install "${packages[@]}" && "${@:2}" &>/dev/null; } || {
		say "not installed: $1"
		return 1
	}
}

# has_program NAME [GLOB] looks in PATH and then at the glob.
has_program() { type -P "$1" || { [ -n "${2:-}" ] && compgen -G "$2"; }; }

postgres_from_path() {
	local found
	found=$(has_program initdb /usr/lib/postgresql/'*'/bin/initdb) && dirname "${found%%$'\n'*}"
}

postgres_from_conda() {
	local prefix name
	prefix=$(conda_prefix "postgresql=$newest_postgres") || return 1
	for name in initdb postgres pg_basebackup pg_dump psql; do program "$name" "'$prefix/bin/$name'"; done
	echo "$PWD/.build/bin"
}

provide_postgres() {
	postgres_from_path || { apt_install postgresql && postgres_from_path; } || postgres_from_conda || {
		say "no PostgreSQL: put its initdb, or micromamba, into PATH"
		return 1
	}
}

is_redis() { "$1" --version 2>/dev/null | grep -q '^Redis server v=\(7\|8\|9\)'; }

redis_from_path() {
	local found
	found=$(command -v redis-server) && is_redis "$found" && dirname "$found"
}

provide_redis() {
	redis_from_path || { apt_install redis-server && redis_from_path; } || conda_program redis-server redis-server=7 || {
		say "no Redis 7 or newer: put redis-server, or micromamba, into PATH"
		return 1
	}
}

# once DIRECTORY COMMAND... creates the directory unless it exists, and prints it. COMMAND fills a
# temporary directory under a lock, so no process sees a partial result.
once() {
	local directory=$1
	shift
	mkdir -p "$(dirname "$directory")"
	(
		flock 9
		[ -d "$directory" ] && exit 0
		rm -rf --one-file-system "$directory.part"
		"$@" "$directory.part" >&2 && mv "$directory.part" "$directory"
	) 9>"$directory.lock" || return 1
	echo "$directory"
}

# conda_prefix PACKAGE=VERSION installs a package of conda-forge and prints its prefix. Root's is outside
# its home directory, because it runs PostgreSQL as nobody.
conda_prefix() {
	local prefix=$cache/${1/=/-}
	[ "$(id -u)" != 0 ] || prefix=/var/cache/consumer/${1/=/-}
	once "$prefix.installed" make_conda "$1" "$prefix" >/dev/null && echo "$prefix"
}

# The programs know their prefix, so they are installed in their final place, and once makes only a marker.
make_conda() {
	type -P micromamba >/dev/null || return 1
	say "installing $1 from conda-forge into $2"
	conda_install "$1" "$2" && mkdir "$3"
}

# conda_program NAME PACKAGE=VERSION writes the wrapper NAME for the program that has the package's name.
conda_program() {
	local prefix
	prefix=$(conda_prefix "$2") && program "$1" "'$prefix/bin/${2%=*}'" && echo "$PWD/.build/bin"
}

provide_oauth2-proxy() { has_program oauth2-proxy >/dev/null || conda_program oauth2-proxy oauth2-proxy=7.15; }

# image_root IMAGE extracts a public image and prints its directory.
image_root() {
	command -v docker >/dev/null && docker info >/dev/null 2>&1 || return 1
	once "$cache/$(tr -c '[:alnum:]\n' - <<<"$1")" make_image "$1"
}

make_image() {
	say "taking the files of the image $1"
	local id
	id=$(docker create --quiet "$1") || return 1
	mkdir -p "$2"
	docker export "$id" | tar -C "$2" -x --exclude='dev/*' || { docker rm "$id"; return 1; }
	docker rm "$id"
}

# server NAME BINARY IMAGE writes the wrapper NAME and prints its directory. BINARY comes from conda-forge,
# in the version of IMAGE. Otherwise it runs from the image's files with their libraries, without chroot.
server() {
	local name=$1 binary=$2 image=$3 root loader
	if command -v "$name" >/dev/null && [ ! -e ".build/bin/$name" ]; then dirname "$(command -v "$name")" && return; fi
	conda_program "$name" "$binary=${image#*:}" && return
	[ "$(uname -s)" = Linux ] && root=$(image_root "$image") || {
		say "no $name, so its tests are skipped: put it or micromamba into PATH, or let docker pull $image"
		return 1
	}
	for binary in "$root/usr/local/bin/$binary" "$root/usr/bin/$binary"; do [ -x "$binary" ] && break; done
	for loader in "$root"/lib64/ld-linux-*.so.* "$root"/lib/ld-linux-*.so.*; do [ -x "$loader" ] && break; done
	program "$name" "'$loader' --library-path '$(echo "$root"/usr/lib/*-linux-gnu)' '$binary'"
	"$PWD/.build/bin/$name" --version >&2 && echo "$PWD/.build/bin"
}

provide_redis8() { server redis8-server redis-server redis:8.8; }

provide_valkey() { server valkey-server valkey-server valkey/valkey:9.1; }

# Prefers Debian's own directory, because the wrappers in PATH switch to the service's user.
rabbitmq_from_path() {
	local found=/usr/lib/rabbitmq/bin/rabbitmq-server
	[ -x "$found" ] || found=$(type -P rabbitmq-server) || return 1
	dirname "$found"
}

# program NAME COMMAND writes the wrapper NAME, which runs COMMAND with its own arguments appended.
program() {
	mkdir -p .build/bin
	printf '#!/bin/sh\nexec %s "$@"\n' "$2" >".build/bin/$1.$$"
	chmod +x ".build/bin/$1.$$" && mv ".build/bin/$1.$$" ".build/bin/$1"
}

# rooted ROOT NAME=COMMAND... writes wrappers that run the commands inside ROOT, and prints their
# directory.
rooted() {
	local root=$1 command
	shift
	[ "$(uname -s)" = Linux ] || return 1
	for command; do
		program "${command%%=*}" "'$PWD/scripts/in-root.sh' '$root' ${command#*=}"
	done
	echo "$PWD/.build/bin"
}

# rabbitmq_from_conda VERSION NAME=COMMAND... writes wrappers for the commands, and prints their directory.
rabbitmq_from_conda() {
	local prefix name
	prefix=$(conda_prefix "rabbitmq-server=$1") || return 1
	for name in "${@:2}"; do
		program "${name%%=*}" "env LC_ALL=C.UTF-8 PATH='$prefix/lib/rabbitmq/sbin:$prefix/bin':\"\$PATH\" ${name#*=}"
	done
	echo "$PWD/.build/bin"
}

provide_rabbitmq() {
	# The Erlang of conda-forge reports the 1,024 descriptors of its fallback to select as its limit. RabbitMQ 3 would
	# reserve those for the tests' quorum queues, and then accept no connection.
	local server="RABBITMQ_SERVER_START_ARGS='-rabbit file_handles_high_watermark 16000' rabbitmq-server"
	rabbitmq_from_path || { apt_install rabbitmq-server && rabbitmq_from_path; } ||
		rabbitmq_from_conda 3.10.8 "rabbitmq-server=$server" rabbitmqctl=rabbitmqctl epmd=epmd || {
		say "no RabbitMQ: put rabbitmq-server, or micromamba, into PATH"
		return 1
	}
}

newest_rabbitmq=4.2

provide_rabbitmq4() {
	local root commands=(rabbitmq4-server=rabbitmq-server rabbitmq4ctl=rabbitmqctl rabbitmq4-epmd=epmd)
	rabbitmq_from_conda "$newest_rabbitmq" "${commands[@]}" && return
	root=$(image_root "rabbitmq:$newest_rabbitmq") && rooted "$root" "${commands[@]}" || {
		say "no RabbitMQ 4, so its tests are skipped: put micromamba into PATH, or start docker on Linux"
		return 1
	}
}

is_kafka() {
	local version
	type -P kafka-storage >/dev/null && version=$(kafka-server-start --version 2>/dev/null) && [[ $version =~ ^[4-9]\. ]]
}

# pom_version NAME prints the version of scripts/NAME/pom.xml.
pom_version() { sed -n 's|^  <version>\(.*\)</version>|\1|p' "scripts/$1/pom.xml"; }

has_java() { [[ $(java -version 2>&1) =~ version\ \"(1[7-9]|[2-9][0-9]) ]]; }

# java_from_conda also provides Maven, whose package brings the JDK.
java_from_conda() {
	local prefix name
	prefix=$(conda_prefix maven=3.9) || return 1
	for name in java mvn; do program "$name" "env JAVA_HOME='$prefix/lib/jvm' '$prefix/bin/$name'"; done
	PATH=$PWD/.build/bin:$PATH
}

ensure_java() { has_java || { apt_install default-jre-headless && has_java; } || java_from_conda; }

maven() { { type -P mvn >/dev/null || apt_install maven || java_from_conda; } && mvn -q -B "$@"; }

# jars_of NAME prints a directory with the dependencies of scripts/NAME/pom.xml.
jars_of() { once "$cache/$1-$(pom_version "$1")" make_jars "$1"; }

make_jars() {
	say "getting the jars of $1 with Maven into $2"
	maven -f "scripts/$1/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$2"
}

kafka_from_jars() {
	local jars name
	ensure_java && jars=$(jars_of kafka) || return 1
	for name in kafka-server-start=kafka.Kafka kafka-storage=kafka.tools.StorageTool; do
		program "${name%%=*}" "java \$KAFKA_HEAP_OPTS \$KAFKA_JVM_PERFORMANCE_OPTS \$KAFKA_LOG4J_OPTS -cp '$jars/*' ${name#*=}"
	done
	echo "$PWD/.build/bin"
}

kafka_from_path() { is_kafka && dirname "$(type -P kafka-server-start)"; }

provide_kafka() {
	kafka_from_path || kafka_from_jars || {
		say "no Kafka 4: put kafka-server-start, or Java 17 and Maven, or micromamba, into PATH"
		return 1
	}
}

# A test's Java program is small and runs briefly, so start-up time matters more than peak speed.
small_java='java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData'

registry_version=2.3.1.Final

make_registry() {
	say "getting Apicurio Registry with Maven into $1"
	maven dependency:copy -Dartifact="io.apicurio:apicurio-registry-app:$registry_version:tar.gz:all" -DoutputDirectory="$1" &&
		tar -C "$1" -xzf "$1"/*.tar.gz && rm "$1"/*.tar.gz
}

# The registry listens on loopback at QUARKUS_HTTP_PORT, keeps its schemas in memory and serves
# Confluent's API under /apis/ccompat/v6.
provide_schema-registry() {
	local directory
	ensure_java && directory=$(once "$cache/apicurio-$registry_version" make_registry) || {
		say "no schema registry: install Java 17 and Maven (Debian: apt-get install default-jre-headless maven), then run this again"
		return 1
	}
	program apicurio-registry "$small_java -Dquarkus.http.host=127.0.0.1 -jar '$directory/apicurio-registry-app-$registry_version-runner.jar'"
	echo "$PWD/.build/bin"
}

# java-with-debezium runs a program from its source file, which needs a JDK.
provide_debezium() {
	local jars
	packaged default-jdk-headless has_program javac && has_java && jars=$(jars_of debezium) || {
		say "no Debezium: install JDK 17 and Maven (Debian: apt-get install default-jdk-headless maven), then run this again"
		return 1
	}
	program java-with-debezium "$small_java -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp '$jars/*'"
	program javac-with-debezium "javac -cp '$jars/*'"
	echo "$PWD/.build/bin"
}

is_mysql() { [[ $("$1" --version 2>/dev/null) =~ Ver\ [89]\. ]]; }

make_mysql() {
	type -P micromamba >/dev/null || return 1
	say "installing MySQL from conda-forge into $1"
	conda_install mysql-server=8.4 "$1"
}

# The program is named oracle-mysqld, because MariaDB also installs a mysqld.
provide_mysql() {
	local server
	{ server=$(type -P mysqld) && is_mysql "$server"; } || server=$(once "$cache/mysql-8.4" make_mysql)/bin/mysqld || {
		say "no MySQL 8: put its mysqld or micromamba into PATH, then run this again"
		return 1
	}
	program oracle-mysqld "'$server'"
	echo "$PWD/.build/bin"
}

newest_postgres=18

provide_postgres-newest() {
	local prefix name
	prefix=$(conda_prefix "postgresql=$newest_postgres") || {
		say "no PostgreSQL $newest_postgres: put micromamba into PATH, then run this again"
		return 1
	}
	mkdir -p "$prefix/named"
	for name in initdb postgres; do ln -sf "$prefix/bin/$name" "$prefix/named/newest-$name"; done
	echo "$prefix/named"
}

newest_laravel=13.31.0

# Its files know their prefix too.
make_laravel() { rm -rf --one-file-system "$1" && scripts/laravel.sh "$newest_laravel" "$1" && mkdir "$2"; }

# laravel-newest-path prints a directory whose php has the newest Laravel. It stays out of PATH, where php has the oldest.
provide_laravel-newest() {
	local prefix=$cache/laravel-$newest_laravel
	once "$prefix.installed" make_laravel "$prefix" >/dev/null || {
		say "no Laravel $newest_laravel: install Composer and PHP 8.3 with the extensions redis, pdo_pgsql and zip, or run this as root on Debian"
		return 1
	}
	program laravel-newest-path "echo '$prefix/bin'"
	echo "$PWD/.build/bin"
}

# python_with NAME PYTHON FILE writes the wrapper NAME, which runs PYTHON with the packages that
# scripts/python/FILE lists.
python_with() {
	local python packages list=scripts/python/$3
	python=$("$2" -c 'import sys; print(sys.executable)') || return 1
	packages=$cache/python-$({ "$python" -VV && cat "$list"; } | cksum | cut -d' ' -f1)
	[ -d "$packages" ] || say "installing the Python packages of $list into $packages"
	once "$packages" "$python" -m pip install --quiet --disable-pip-version-check --requirement "$list" --target >/dev/null || return 1
	program "$1" "env PYTHONPATH='$packages' '$python'"
	echo "$PWD/.build/bin"
}

provide_python-packages() {
	packaged python3-pip python3 -m pip --version && python_with python-with-packages python3 packages.txt
}

provide_python-producers() {
	packaged python3-pip python3 -m pip --version && python_with python-with-producers python3 producers.txt
}

provide_celery-oldest() {
	packaged python3-pip python3 -m pip --version && python_with python-with-oldest-celery python3 celery-oldest.txt
}

# make_celery_suite VERSION DIRECTORY unpacks the tests of Celery's source package.
make_celery_suite() {
	python3 -m pip download --quiet --disable-pip-version-check --no-deps --no-binary celery --dest "$2" "celery==$1" &&
		tar -xzf "$2/celery-$1.tar.gz" -C "$2" --strip-components=1 --exclude=unit --exclude=smoke "celery-$1"/{t,pyproject.toml} &&
		rm "$2/celery-$1.tar.gz"
}

provide_celery-suite() {
	local version suite
	version=$(sed -n 's/^celery.*==//p' scripts/python/celery-suite.txt)
	packaged python3-pip python3 -m pip --version || return 1
	suite=$(once "$cache/celery-suite-$version" make_celery_suite "$version") || return 1
	program celery-suite-path "echo '$suite'"
	python_with python-with-celery-suite python3 celery-suite.txt
}

provide_django6() {
	packaged python3-pip python3 -m pip --version && python_with python-with-django6 python3 django6.txt
}

# go_program NAME PACKAGE@VERSION TAGS writes the wrapper NAME for a Go program. It stays out of go.mod.
go_program() {
	local directory
	directory=$(once "$cache/$1-${2##*@}" make_go_program "$2" "$3") && program "$1" "'$(echo "$directory"/*)'"
}

make_go_program() {
	say "installing $1 into $3"
	GOBIN=$3 go install -tags "$2" "$1"
}

# The tags leave out every database but PostgreSQL.
provide_migration-tools() {
	go_program goose github.com/pressly/goose/v3/cmd/goose@v3.30.2 no_clickhouse,no_libsql,no_mssql,no_mysql,no_sqlite3,no_vertica,no_ydb &&
		go_program golang-migrate github.com/golang-migrate/migrate/v4/cmd/migrate@v4.20.1 postgres && echo "$PWD/.build/bin"
}

# wanted NAME fails for the servers of a transport that is not selected.
wanted() {
	case $1 in
	redis* | valkey | sidekiq) selected redis ;;
	rabbitmq* | symfony-messenger) selected amqp ;;
	kafka | schema-registry | debezium) selected kafka ;;
	esac
}

# image_for NAME prints the image of a broker that is neither installed nor to be had from apt-get.
image_for() {
	local image environment
	case $1 in
	redis) image=redis:7.0 ;;
	rabbitmq) image=rabbitmq:3.10 ;;
	kafka) image=apache/kafka:$(pom_version kafka) ;;
	postgres) image=postgres:$newest_postgres ;;
	*) return 1 ;;
	esac
	if "$1_from_path" >/dev/null || can_install; then return 1; fi
	# The containers need the host's network.
	[ "$(uname -s)" = Linux ] && docker info &>/dev/null || return 1
	say "running $1 in containers of $image"
	environment=$(scripts/images.sh "$image") || return 1
	echo "${environment:+local/}$image"
}

# environment NAMES prints the shell line of env.
environment() {
	local name label directory image path='$PATH' required=${CONSUMER_REQUIRE_BROKERS:-} images=${CONSUMER_TEST_IMAGES:-}
	[[ ${CONSUMER_TEST_TRANSPORTS:-redis}, =~ ^((redis|amqp|kafka|postgres),)+$ ]] || {
		say "unknown transport in $CONSUMER_TEST_TRANSPORTS: choose from redis,amqp,kafka,postgres"
		return 2
	}
	say "looking for $1; missing ones are installed with apt-get (as root), Maven, micromamba or Docker"
	for name in $1; do
		wanted "$name" || continue
		label=${name/rabbitmq/amqp}
		if [[ ,$images == *,$label=* ]]; then
			required+=,$label
		elif image=$(image_for "$name"); then
			images+=,$label=$image
			required+=,$label
		elif directory=$("provide_$name"); then
			[[ -z $directory || ":$PATH:$path:" == *":$directory:"* ]] || path="$directory:$path"
			required+=,$label
		elif [[ ",${required// /,}," == *",$label,"* ]]; then
			say "$label is unavailable, and CONSUMER_REQUIRE_BROKERS requires it"
			return 1
		else
			say "tests that need $name will be skipped"
		fi
	done
	echo "export PATH=\"$path\" CONSUMER_REQUIRE_BROKERS='${required#,}' CONSUMER_TEST_IMAGES='${images#,}'"
}

case "$*" in
env | "env default") environment "$default_tier" ;;
"env frameworks") CONSUMER_REQUIRE_BROKERS=${frameworks_tier// /,} environment "$frameworks_tier" ;;
"env full") environment "$full_tier" ;;
*)
	declare -F "provide_$*" >/dev/null || {
		say "usage: scripts/brokers.sh env [full | frameworks] | ${full_tier// / | }"
		exit 2
	}
	"provide_$1"
	;;
esac
