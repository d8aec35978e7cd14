#!/usr/bin/env bash
# Runs the tests that need Docker: scripts/containers.sh smoke|all
#
# smoke starts one Redis with testcontainers. all tests the container helpers on each broker,
# and runs the conformance kit on the oldest supported Kafka, which no other part covers.
. "$(dirname "$0")/common.sh"
export CONSUMER_TEST_FULL=1 CONSUMER_REQUIRE_BROKERS=containers

images=(redis:8.0)
if [ "${1:?usage: scripts/containers.sh smoke|all}" = all ]; then
	if selected amqp; then images+=(rabbitmq:4.0); fi
	if selected kafka; then images+=(apache/kafka:4.0.1 apache/kafka:4.3.1); fi
	if selected postgres; then images+=(postgres:18); fi
fi
environment=$(scripts/images.sh "${images[@]}")
eval "$environment"
[ "$1" = all ] || exec go test -vet=off -count=1 -v -run '^TestAContainerThatIsStartedAgain/Redis' ./integration

prefix=${TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX:+$TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX/}
CONSUMER_TEST_IMAGES="redis=${prefix}redis:8.0,kafka=${prefix}apache/kafka:4.0.1" \
	go test -json -vet=off -count=1 -timeout=20m -run '^Test(AContainer|AnImage|NoContainer|PackagesShare|ProgramEnds|Conformance$)' \
	./transport/kafka ./integration ./internal/testenv/testserver | go run ./internal/testenv/report
