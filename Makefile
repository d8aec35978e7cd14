# Development and CI tasks. Run `make` to list them.

SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

GO     ?= go
BIN    := bin/consumer
BUILD  := .build
PARTS  ?= full
RESUME ?= 1
BASE   ?= HEAD
FAMILIES ?= $(shell sed -n '/bench: end/d; s/^<!-- bench: \(.*\) -->$$/\1/p' docs/benchmarks.md)

# Add no flag that changes the compiled code, here or in scripts/: make would compile every dependency again.
export MAKE_TARGET = $@
ifdef TRANSPORT
export CONSUMER_TEST_TRANSPORTS := $(TRANSPORT)
endif

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-22s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the stock binary as bin/consumer
	$(GO) build -o $(BIN) ./cmd/consumer

.PHONY: dist
dist: ## build archives and packages for Linux, macOS and Windows in dist/; narrow it with TARGETS=linux_amd64
	@scripts/dist.sh

.PHONY: test-short
test-short: ## tests that need no server
	$(GO) test -short ./...

.PHONY: test
test: ## the public packages, and conformance and kill -9 on real servers, installed if missing
	@scripts/servers.sh default scripts/test.sh quick

.PHONY: test-internal
test-internal: ## the tests of the other packages
	@scripts/servers.sh default scripts/test.sh internal

.PHONY: test-integration
test-integration: ## the drivers, the built binary, and the data and docs of earlier releases
	@scripts/servers.sh default scripts/test.sh integration

.PHONY: test-race
test-race: ## the concurrent packages and the conformance kit under the race detector
	@scripts/servers.sh default scripts/test.sh race

.PHONY: test-modules
test-modules: ## the nested modules with examples
	@scripts/servers.sh default scripts/test.sh modules

.PHONY: test-browser
test-browser: ## everyday tasks on the dashboard, in headless Chromium
	@scripts/servers.sh default scripts/test.sh browser

.PHONY: test-frameworks
test-frameworks: ## the first example of each framework's page, on its newest version
	@scripts/servers.sh default scripts/test.sh frameworks

.PHONY: test-container
test-container: ## start one broker with testcontainers
	@scripts/docker.sh scripts/containers.sh smoke

.PHONY: test-full
test-full: ## the full tier, except the parts that have passed on this tree; narrow it with TRANSPORT=redis,amqp and PARTS='amqp delivery'
	@RESUME=$(RESUME) scripts/servers.sh full scripts/test.sh $(PARTS)

.PHONY: parts
parts: ## print the parts of the full tier that the uncommitted changes need, or those since BASE=COMMIT
	@scripts/needed-parts.sh $(BASE)

.PHONY: mutants
mutants: ## mutation tests; narrow them with MUTANTS=REGEXP
	@scripts/servers.sh full scripts/test.sh mutants

# The generators that are tests fail in the test targets if their files are out of date.
.PHONY: check-generated
check-generated: ## check that go.mod files and generated files are up to date
	@. scripts/common.sh && for module in . $$(nested_modules); do $(GO) -C "$$module" mod tidy -diff; done
	$(GO) generate -skip 'go test' ./...
	git diff --exit-code

.PHONY: bench
bench: ## compare with raw client loops; ARGS='-broker amqp', kafka or postgres replaces Redis, ARGS=-h lists the flags
	@servers=$$(scripts/brokers.sh env) && eval "$$servers" && cd integration/bench && $(GO) run . $(ARGS)

.PHONY: bench-release
bench-release: ## alternate with the last release, or RELEASE=COMMIT, for up to 15 minutes; fails if a figure is worse
	@source=$$(scripts/baseline.sh $(RELEASE) | tail -1) && $(MAKE) bench ARGS="-against $$source $(ARGS)"

.PHONY: bench-docs
bench-docs: ## write the tables of integration/bench/results into docs/benchmarks.md and README.md
	cd integration/bench && $(GO) run . -docs

# The drains of features take under a second, so a median of three can be 30 % off.
repetitions = $(if $(filter features,$(1)),5,3)

.PHONY: bench-all
bench-all: ## measure every generated table at full size and write the documents; narrow it with FAMILIES='readme-redis features'
	@$(foreach family,$(FAMILIES),$(MAKE) bench ARGS='-broker $(family) -summary -reps $(call repetitions,$(family)) -out results/$(family).json';)
	@$(MAKE) bench-docs

.PHONY: bench-smoke
bench-smoke: ## check that the benchmark runs on all brokers; too small to measure anything
	@dir=$$(scripts/brokers.sh redis):$$(scripts/brokers.sh rabbitmq):$$(scripts/brokers.sh kafka):$$(scripts/brokers.sh postgres) && export PATH="$$dir:$$PATH" && cd integration/bench && \
	$(GO) vet ./... && $(GO) test ./... && $(GO) run . -reps 1 -scale 0.01 && \
	$(GO) run . -broker workflows -reps 1 -scale 0.01 && \
	$(GO) run . -broker amqp -reps 1 -scale 0.01 -rows 'noop c64|latency|retry|idle|enqueue 64' && \
	$(GO) run . -broker kafka -reps 1 -scale 0.01 -rows 'noop c64|one partition|latency|retry|enqueue 64' && \
	$(GO) run . -broker kafka-formats -reps 1 -scale 0.01 && \
	$(GO) run . -broker postgres -reps 1 -scale 0.01 && \
	$(GO) run . -broker idle-redis -reps 1 -scale 0.01 -rows '^10 processes' && \
	$(GO) run . -broker quiet-postgres -reps 1 -scale 0.01 -rows '1 host|chain' && \
	$(GO) run . -broker fleet-postgres -reps 1 -scale 0.01

.PHONY: bench-once
bench-once: ## run every Go benchmark once to check that it works
	$(GO) test -run '^$$' -bench . -benchtime 1x ./...

.PHONY: lint
lint: ## run the linters in scripts/lint
	@scripts/lint.sh

.PHONY: vulncheck
vulncheck: ## look for known vulnerabilities with govulncheck; ARGS='-db file:///DIR' uses a local database
	@scripts/vulncheck.sh $(ARGS)

.PHONY: up
up: ## start Redis, RabbitMQ, Kafka and PostgreSQL in containers on their default ports
	docker compose up --detach --wait

.PHONY: down
down: ## remove those containers and their data
	docker compose down --volumes

.PHONY: demo
demo: ## run sample jobs on embedded brokers
	$(GO) run ./cmd/consumer demo

.PHONY: cover
cover: ## write a test coverage report to coverage.html
	scripts/servers.sh default $(GO) test -coverpkg=./... -coverprofile=coverage.out ./...
	$(GO) tool cover -html=coverage.out -o coverage.html
	@$(GO) tool cover -func=coverage.out | tail -1

.PHONY: clean
clean: ## remove build and coverage output
	rm -rf bin dist $(BUILD) coverage.out coverage.html
