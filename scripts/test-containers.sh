#!/usr/bin/env bash
# Runs the conformance kit of every transport on every version of its broker, then
# crashes, outages and clusters, with each server in a container of an image. It ends with
# a table of how many tests passed on which version, as the servers themselves say.
set -euo pipefail
cd "$(dirname "$0")/.."
images=$(scripts/images.sh)
eval "$images"
at=${TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX:+$TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX/}
others="redis=${at}redis:7.0,redis8=${at}redis:8.0,valkey=${at}valkey/valkey:8.1,amqp=${at}rabbitmq:3.10,amqp4=${at}rabbitmq:4.0"
export CONSUMER_REQUIRE_BROKERS=redis,redis8,valkey,amqp,amqp4,kafka,containers

failed=
# suite KAFKA PATTERN PACKAGE...
suite() {
	trap "exit 130" INT # go test ends with a code of its own, after which this would go on
	CONSUMER_TEST_IMAGES="$others,kafka=${at}apache/kafka:$1" \
		go test -json -count=1 -timeout 30m -run "$2" "${@:3}" || failed=yes
}

{
	suite 4.3.1 '^TestConformance' ./transport/amqp ./transport/kafka
	suite 4.0.1 '^TestConformance' ./transport/redis ./transport/kafka
	suite 4.3.1 'TestAContainer|TestNoContainer|TestPackagesShare|TestProgramEnds|TestFaultsOfBrokersUnderLoad|TestB01_Cuts|SentinelFailover|TestNodesOfKafka|ReplicaOfTheCluster|FailoverWithAReplica|BrokerThatIsKilled|ShortOfMemory' \
		./internal/testenv/testserver ./transport/amqp ./transport/redis ./integration
	[ ! "$failed" ]
} | go run ./internal/versions
