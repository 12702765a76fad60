# libraft: build, try, test, install. `make help` lists the targets.

# The installation directories; DESTDIR is prepended for packagers.
PREFIX     ?= /usr/local
INCLUDEDIR ?= $(PREFIX)/include
LIBDIR     ?= $(PREFIX)/lib
SHAREDIR   ?= $(PREFIX)/share/libraft
DOCDIR     ?= $(PREFIX)/share/doc/libraft
BINDIR     ?= $(PREFIX)/bin
MANDIR     ?= $(PREFIX)/share/man
COMPLETIONDIR ?= $(PREFIX)/share/bash-completion/completions
DESTDIR    ?=
# STRIP=true installs the binaries with their symbols.
STRIP      ?= strip

# Cargo's profile: see Cargo.toml. The demos share the build of the tests.
PROFILE ?= release
demo demo-%: PROFILE = dev
dist bench bench-instructions: PROFILE = dist
sim: PROFILE = sim
# More options for the program that a target runs.
ARGS    ?=
CARGO   ?= cargo
CC      ?= cc
CFLAGS  ?= -O2 -g

export CARGO_TARGET_DIR := $(CURDIR)/target
# .ci/setup installs missing tools here.
export PATH := $(CURDIR)/target/tools/bin:$(PATH)
BUILD        = target/$(PROFILE:dev=debug)
CARGO_BUILD  = $(CARGO) build --locked --profile $(PROFILE)
CARGO_RUN    = $(CARGO) run --locked --profile $(PROFILE)
CONFORMANCE  = $(MAKE) --no-print-directory -C tests/conformance PROFILE=$(PROFILE)
# $(call example,NAME) compiles a server of examples/c.
example      = $(CC) $(CFLAGS) -std=c23 -Wall -Wextra -pedantic -Werror -Iinclude examples/c/$(1).c \
    examples/c/server.c -o $(BUILD)/$(1) $(BUILD)/libraft.a -pthread -ldl -lm
# $(call cpp-example,PATH,NAME) compiles a program of examples/cpp.
cpp-example  = $(CXX) $(CFLAGS) -std=c++23 -Wall -Wextra -pedantic -Werror -Iinclude examples/cpp/$(1).cpp \
    -o $(BUILD)/$(2) $(BUILD)/libraft.a -pthread -ldl -lm

.DEFAULT_GOAL := help
.PHONY: help demo demo-mixed demo-redis demo-encrypted demo-sql demo-rocksdb demo-disaster demo-patroni setup test test-long lint sim lib raftctl kv cache sql \
        bench bench-instructions bench-compare bench-groups bench-snapshots bench-store bench-interfaces \
        generate docs docs-pages dist install clean

help: ## list the targets
	@sed -n 's/^\([a-z%-]*\):.*## /\1|/p' Makefile | awk -F'|' '{printf "  make %-18s %s\n", $$1, $$2}'

# make runs the demos and tests without an intermediate shell, so that they exit when it is killed.
demo: ## run a cluster, kill its leader and add a node (needs cargo and a C compiler)
	@.ci/setup build
	$(CARGO_BUILD) -p libraft-ffi -p libraft-demo
	@$(call example,kv)
	@$(BUILD)/demo --kv $(BUILD)/kv --source . --work target/demo

demo-mixed: ## the same, with the key-value programs of five languages as one cluster
	@.ci/setup conformance
	@$(CONFORMANCE) all examples
	@$(BUILD)/conformance demo --profile $(PROFILE)

demo-redis: lib ## three members that speak Redis's protocol: kill the leader under redis-benchmark
	@.ci/setup redis
	@$(call cpp-example,redis/server,redis)
	@tests/examples/redis $(BUILD)/redis $(or $(ARGS),100000)

demo-encrypted: lib ## a node whose log and snapshots are encrypted: no file has the payload
	@.ci/setup encrypted
	@$(call cpp-example,encrypted/notes,notes) -lcrypto -lsqlite3
	@tests/examples/encrypted $(BUILD)/notes

demo-sql: sql ## load this checkout into replicated SQLite, kill the leader and add a member
	@tests/examples/sql/demo $(BUILD)/sql

demo-witness: sql raftctl ## SQLite on two servers and a witness: kill each in turn, then take a server's disk
	@tests/examples/sql/witness $(BUILD)/raftctl $(BUILD)/sql

demo-rocksdb: lib raftctl ## 64 regions on RocksDB: add a node, move regions under load, delete one
	@.ci/setup examples
	@tests/examples/rocksdb/run --demo $(BUILD)

demo-disaster: raftctl ## 50 tenants on SQLite in Node.js: recover from two lost disks, three, and a dropped table
	@.ci/setup tenants
	@node bindings/node/build.mjs $(PROFILE)
	@tests/examples/disaster $(BUILD)/raftctl

demo-patroni: raftctl ## PostgreSQL fails over without etcd: kill the primary under writes, and lose no row
	@.ci/setup patroni
	@bindings/python/stage $(PROFILE)
	@target/tools/patroni/bin/python -B tests/examples/patroni/demo.py $(BUILD)/raftctl target/python

setup: ## install the tools of `make test` and of the Python tests; other targets install their own
	@.ci/setup test python

define run-tests
@.ci/setup runner
@tests/run --with-parent $(ARGS) $(1)
endef

test: ## the tests to run after every change (also needs Python and Node.js)
	$(call run-tests,test)

test-long: ## the tests that take too long for .ci/run
	$(call run-tests,long)

test-%: ## one part of the tests; `tests/run` lists them
	$(call run-tests,$*)

lint: ## formatting, linters, types, the C boundary, names, licences
	$(call run-tests,lint)

SEED ?= 1
sim: ## one simulated world: SEED=1 STEPS=10000 WITHOUT=loss,kill; or one after the other: ARGS=--long
	@$(CARGO_RUN) --quiet -p libraft-sim -- $(or $(ARGS),--seed $(SEED)) $(STEPS:%=--steps %) --without "$(WITHOUT)"

lib: ## libraft.so and libraft.a, in target/release
	@.ci/setup build
	$(CARGO_BUILD) -p libraft-ffi
	@ffi/package/rename-zstd $(BUILD)/libraft.a

raftctl: ## the command line tool for operators, target/release/raftctl
	@.ci/setup build
	$(CARGO_BUILD) -p raftctl

kv: lib ## the key-value store in C, target/release/kv
	@$(call example,kv)

cache: lib ## a cache with expiry and random tokens in C, target/release/cache
	@$(call example,cache)

sql: lib ## replicated SQL on SQLite, target/release/sql
	@.ci/setup examples
	@$(call example,sql) -lsqlite3

# Only a full run of the published build replaces the README's chart.
CHART = $(if $(ARGS)$(PROFILE:dist=),target,docs/images)/performance.svg
bench: raftctl ## measure three replicas, and redraw the README's chart: ARGS="--sizes 16 --rounds 3"
	@.ci/setup chart
	@$(BUILD)/raftctl bench --json $(ARGS) >target/bench.json
	@target/venv/bin/python docs/chart/draw target/bench.json $(CHART)
	@$(MAKE) --no-print-directory bench-instructions PROFILE=$(PROFILE) ARGS=

bench-instructions: raftctl ## count the instructions and messages of one proposal: ARGS="--keep target/profiles"
	@.ci/setup bench-instructions
	@python3 -B tests/bench/instructions.py $(BUILD)/raftctl $(ARGS)

bench-compare: ## compare the working tree with a commit, in alternating turns: BASE=commit
	@tests/rig/build-commit "$(BASE)" $(PROFILE) cli raftctl
	$(CARGO_BUILD) -p raftctl -p libraft-bench
	@$(BUILD)/libraft-bench compare $(BUILD)/raftctl target/older/raftctl --json $(ARGS) >target/bench-compare.json

bench-groups: ## measure 10,000 idle groups, and their failover: ARGS="--groups 1000"
	@$(CARGO_RUN) -p libraft-bench -- groups $(ARGS)

bench-snapshots: ## measure snapshot transfers, also of databases, and backups: ARGS="--state-mib 256"
	@.ci/setup bench-databases
	@$(CARGO_RUN) -p libraft-bench -- snapshots $(ARGS)
	@bindings/python/stage $(PROFILE)
	@PYTHONPATH=target/python target/venv/bin/python -B tests/bench/snapshots.py $(ARGS)

bench-store: raftctl ## fill a store on disk with 8 GiB, and restart it: ARGS="--mib 1024 --random"
	@.ci/setup python
	@bindings/python/stage $(PROFILE)
	@PYTHONPATH=target/python target/venv/bin/python -B tests/bench/store_on_disk.py $(BUILD)/raftctl $(ARGS)

bench-interfaces: ## each feature through each interface, beside Rust and peers: ARGS="--features store"
	@.ci/setup bench-interfaces
	@$(CONFORMANCE) bench-members
	@PYTHONPATH=target/python target/venv/bin/python -B tests/bench/interfaces/run.py $(BUILD) $(ARGS)

generate: ## write all generated files: see docs/internals/interface.md
	@.ci/setup generate
	for language in shared c cpp python node java reference; do \
	    $(CARGO) run --locked --quiet -p libraft-generate --bin generate-$$language || exit; done
	REFERENCE=rewrite $(CARGO) test --locked --quiet -p raftctl --lib --test groups reference::
	ffi/generate-headers
	.ci/check-programs --write
	.ci/third-party-licenses

docs: docs-pages ## the manual as a site, with the API references: open target/site/index.html
	@.ci/setup docs
	docs/site/api

docs-pages: ## only the pages of the site; fails if a link is broken
	@.ci/setup docs-pages
	target/venv/bin/python -B docs/site/pages

dist: ## the packages of all platforms, in target/packages; or of one: TARGET=aarch64-apple-darwin
	.ci/dist/make $(PROFILE) $(TARGET)

# If there is no cargo, this installs the library that is already built. That often happens with
# `sudo make install`, because root has no cargo.
install: ## install the library, headers, raftctl, manual, alerts, pkg-config and CMake files (PREFIX, DESTDIR)
	@if command -v $(CARGO) >/dev/null || ! [ -f $(BUILD)/raftctl ]; then $(MAKE) --no-print-directory lib raftctl; fi
	PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" BINDIR="$(BINDIR)" LIBDIR="$(LIBDIR)" INCLUDEDIR="$(INCLUDEDIR)" \
	    SHAREDIR="$(SHAREDIR)" DOCDIR="$(DOCDIR)" MANDIR="$(MANDIR)" COMPLETIONDIR="$(COMPLETIONDIR)" \
	    STRIP="$(STRIP)" ffi/package/pack install $(BUILD)

clean: ## remove everything that was built
	rm -rf target bindings/node/dist bindings/node/node_modules
