# libraft: build, try, test, install. `make help` lists the common targets, `make help-all` all.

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

# The cargo profile of demo, bench and install. The tests use dev, which is quicker to build.
PROFILE ?= release
CARGO   ?= cargo
CC      ?= cc
CFLAGS  ?= -O2 -g

export CARGO_TARGET_DIR := $(CURDIR)/target
# .ci/setup installs missing tools here.
export PATH := $(CURDIR)/target/tools/bin:$(PATH)
BUILD        = target/$(if $(filter dev test,$(PROFILE)),debug,$(PROFILE))
VERSION     := $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
WARNINGS    := -std=c11 -Wall -Wextra -pedantic -Werror
# The system libraries that libraft.a needs.
SYSTEM_LIBS := -pthread -ldl -lm

.DEFAULT_GOAL := help
.PHONY: help help-all bench-chart setup build lib check-size raftctl kv sql demo demo-sql demo-kubernetes bench-store demo-rocksdb demo-mixed faults repairs test test-all test-loaded test-long lint \
        conformance-accept exit-matrix fuzz bench bench-compare bench-groups bench-snapshots bench-databases bench-languages sim sim-long soak soak-bindings power-cuts package-python \
        dist package-node package-java generate header abi-accept third-party install clean

# What `make help` shows, in this order.
COMMON_TARGETS = demo install dist package-python package-node package-java test test-all lint generate bench clean help-all
# Prints the description of each target whose name matches the pattern.
describe = sed -n "s/^\($(1)\):.*\#\# /  make \1|/p" $(MAKEFILE_LIST) | awk -F'|' '{printf "%-27s %s\n", $$1, $$2}'

help: ## list the common targets
	@echo "libraft $(VERSION)"
	@for target in $(COMMON_TARGETS); do $(call describe,$$target); done

help-all: ## list all targets, the single parts of the tests, and the settings
	@echo "libraft $(VERSION)"
	@$(call describe,[a-z-]*)
	@echo "Single parts of the tests:"
	@tests/run --list test-all long | awk -F'|' '{printf "  make test-%-16s %s\n", $$1, $$2}'
	@echo "Settings: PREFIX=$(PREFIX) DESTDIR= PROFILE=$(PROFILE) CC=$(CC) ROUNDS=$(ROUNDS)"

demo: kv ## run a cluster, kill its leader and add a node (needs cargo, gcc, make)
	@$(run-demo)

# make runs the demo without an intermediate shell, so that the demo detects when make is killed.
define run-demo
$(CARGO) build --locked --quiet --profile $(PROFILE) -p libraft-demo
@$(BUILD)/demo --kv $(BUILD)/kv --source . --work target/demo
endef

demo-rocksdb: lib ## 64 regions on RocksDB: add a node, move regions under load, delete one (needs librocksdb-dev)
	@.ci/setup examples
	@tests/examples/rocksdb/run --demo $(BUILD)

# tests/run lists the parts of the tests, and installs their tools. make runs each command without
# an intermediate shell, so that the command exits when make is killed.
RUN = @tests/run --with-parent

test: runner ## the tests to run after every change: up to twenty minutes the first time
	$(RUN) --at-once test

test-all: runner ## the tests that CI runs: also killed processes, power cuts, network faults
	$(RUN) test-all

test-long: runner ## the tests that take too long for CI: conformance, deliberate bugs, upgrades, valgrind, more simulation
	$(RUN) long

# For example PARTS="rust c". LOAD is the number of busy processes that compete for the processors.
PARTS ?= test-all
LOAD  ?= 20
test-loaded: runner ## the tests PARTS=test-all alongside LOAD=20 busy processes: no test may depend on speed
	$(RUN) --load $(LOAD) $(PARTS)

test-%: runner
	$(RUN) $*

# For example FAULTS="--nodes 5 --rounds 3 --only disk".
FAULTS ?= --nodes 3,5
faults: kv ## measure the write outage when a node, its disk or its network fails; FAULTS="--only disk"
	@$(CARGO) build --locked --quiet --profile $(PROFILE) -p libraft-faults
	@$(BUILD)/faults --kv $(BUILD)/kv --work target/faults $(FAULTS)

# Only the repairs whose name contains this text.
REPAIRS ?=
repairs: build ## run each repair of docs/operations.md on a real cluster, and measure the outage; REPAIRS=disk
	@$(CARGO) build --locked --quiet --profile $(PROFILE) -p libraft-tests -p raftctl --bin repairs --bin list_member --bin raftctl
	@$(BUILD)/repairs $(BUILD) target/repairs "$(REPAIRS)"

lint: runner ## formatting, clippy, the C boundary, names, licences
	$(RUN) lint

setup: ## install the tools for `make test`; the other targets install their own tools
	@.ci/setup test

.PHONY: runner
runner:
	@.ci/setup runner

build:
	@.ci/setup build

lib: build ## libraft.so and libraft.a
	@echo $(TAKES)
	@$(CARGO) build --locked --profile $(PROFILE) -p libraft-ffi

check-size: lib ## check that the stripped libraft.so stays below 8 MiB
	@.ci/check-size $(BUILD)/libraft.so

kv: lib ## the key-value store in C, examples/c/kv.c
	@$(CC) $(CFLAGS) $(WARNINGS) -Iinclude examples/c/kv.c examples/c/server.c -o $(BUILD)/kv \
	    $(BUILD)/libraft.a $(SYSTEM_LIBS)

sql: lib ## replicated SQL on SQLite, examples/c/sql.c
	@.ci/setup examples
	@$(CC) $(CFLAGS) $(WARNINGS) -Iinclude examples/c/sql.c examples/c/server.c -o $(BUILD)/sql \
	    $(BUILD)/libraft.a -lsqlite3 $(SYSTEM_LIBS)

demo-sql: sql ## load this checkout into replicated SQLite, kill the leader and add a member
	@tests/examples/sql/demo $(BUILD)/sql

# With CONTROL=1, etcd takes the place of libraft.
demo-kubernetes: ## kube-apiserver on three libraft nodes, whose leader is killed (needs go, micromamba)
	@tests/examples/etcd/run kubernetes $(if $(CONTROL),-control)

# The simulator is optimised, with debug assertions.
SIM = $(CARGO) run --locked --quiet --profile sim -p libraft-sim --
SEED    ?= 1
WITHOUT ?=
sim: ## one simulated world: SEED=1 STEPS=10000 WITHOUT=loss,kill
	@$(SIM) --seed $(SEED) $(STEPS:%=--steps %) --without "$(WITHOUT)"

sim-long: ## simulate one world after the other, until stopped
	@$(SIM) --long $(STEPS:%=--steps %)

conformance-accept: ## accept the results of the conformance suite as the new table
	@.ci/setup conformance
	tests/conformance/run scenarios --accept

# How often `make exit-matrix` runs each case.
REPETITIONS ?= 50
exit-matrix: ## test every way to exit a process, in every language, REPETITIONS=50 times
	@.ci/setup conformance
	tests/conformance/run exit-matrix --repetitions $(REPETITIONS) --jobs 2

demo-mixed: ## the demo, with the key-value programs of all languages as one cluster
	@.ci/setup conformance
	@tests/conformance/run demo

bench: bench-chart ## measure throughput, latency, snapshots and each language, and redraw the README's chart
	@echo
	@$(MAKE) --no-print-directory bench-snapshots
	@echo
	@$(MAKE) --no-print-directory bench-languages

# For example BENCH="--sizes 16 --rounds 3". Only a full run of a release build replaces
# the README's chart.
BENCH ?=
CHART ?= $(if $(BENCH)$(filter-out release,$(PROFILE)),target,docs/images)/performance.svg
bench-chart: raftctl ## the first part of bench: throughput, latency and CPU time of three replicas, and their chart
	@.ci/setup chart
	@$(BUILD)/raftctl bench --json $(BENCH) >target/bench.json
	@target/venv/bin/python docs/chart/draw target/bench.json $(CHART)

BASE ?=
bench-compare: ## compare the working tree with a commit, in alternating turns: BASE=commit BENCH="--rows sustained"
	@CARGO="$(CARGO)" cli/build-commit "$(BASE)" $(PROFILE) target/bench-base/raftctl
	@$(MAKE) --no-print-directory raftctl
	@$(BUILD)/raftctl bench --base target/bench-base/raftctl --json $(BENCH) >target/bench-compare.json

# For example BENCH_STORE="-rows puts,lock -seconds 5 -rounds 5".
BENCH_STORE ?=
bench-store: ## measure the store beside etcd, in three minutes (needs go): BENCH_STORE="-rows puts,lock"
	@tests/examples/etcd/run bench $(BENCH_STORE)

# For example BENCH_SNAPSHOTS="--state-mib 256".
BENCH_SNAPSHOTS ?=
bench-groups: build ## measure 10,000 idle groups, and their failover
	@$(CARGO) run --locked --quiet --profile $(PROFILE) -p raftctl -- bench-groups $(BENCH_GROUPS)

bench-snapshots: build ## measure full and incremental snapshot transfers, also of databases, and backups
	@$(CARGO) run --locked --quiet --profile $(PROFILE) -p raftctl -- bench-snapshots $(BENCH_SNAPSHOTS)
	@echo
	@$(MAKE) --no-print-directory bench-databases

# For example BENCH_DATABASES="--state-mib 256 --resumed-mib 400".
BENCH_DATABASES ?=
bench-databases: ## the last part of bench-snapshots: how much of a SQLite or RocksDB state is sent
	@.ci/setup bench-databases
	@bindings/python/stage $(PROFILE)
	@PYTHONPATH=target/python target/venv/bin/python -B tests/bench/snapshots.py $(BENCH_DATABASES)

# For example BENCH_LANGUAGES="--seconds 1 --driver rust --driver java".
BENCH_LANGUAGES ?=
bench-languages: ## throughput of every language, compared with Rust
	@.ci/setup conformance
	@$(CARGO) build --locked --quiet --profile $(PROFILE) -p libraft-conformance
	@$(BUILD)/conformance build --profile $(PROFILE) >/dev/null
	@$(BUILD)/conformance bench --profile $(PROFILE) $(BENCH_LANGUAGES)

# How long `make fuzz` runs each target.
SECONDS ?= 60
fuzz: ## fuzz each parser of network input for SECONDS=60
	@tests/protocol/fuzz/run $(SECONDS)

# How many times `make soak` kills a member.
ROUNDS ?= 200
soak: build ## ROUNDS=200 crashes, a callback that blocks for a minute, 4 GiB to a new member, 50 GiB through a log, and soak-bindings
	LIBRAFT_BLOCKED_MS=60000 $(CARGO) test --locked --release -p libraft-core --test nodes an_apply_that_blocks
	LIBRAFT_CRASH_ROUNDS=$(ROUNDS) $(CARGO) test --locked --release -p libraft-tests --test processes crash -- --nocapture
	LIBRAFT_KILLED_MIB=4096 LIBRAFT_KILLS=20 $(CARGO) test --locked --release -p libraft-tests --test processes snapshot_kills -- --nocapture
	LIBRAFT_KILLED_MIB=4096 LIBRAFT_KILLS=0 LIBRAFT_KILLED_BYTES_PER_SECOND=5242880 $(CARGO) test --locked --release -p libraft-tests --test processes snapshot_kills -- --nocapture
	$(SIM) --seed 1 --steps 1000 --state-mib 102400 --quiet
	LIBRAFT_ENDURANCE_MIB=51200 $(CARGO) test --locked --release -p libraft-storage --test endurance -- --nocapture
	@$(MAKE) --no-print-directory soak-bindings

# How many proposals `make soak-bindings` makes in each language; the tests make a million.
LIBRAFT_MEMORY_PROPOSALS ?= 10000000
soak-bindings: export LIBRAFT_MEMORY_PROPOSALS := $(LIBRAFT_MEMORY_PROPOSALS)
soak-bindings: ## memory use with LIBRAFT_MEMORY_PROPOSALS=10000000 proposals in Java, Node.js, Python, C++ and C
	@.ci/setup test
	bindings/java/build-native && mvn -B -q -f bindings/java -Dtest=MemoryTest test
	bindings/node/run-tests tests/memory.test.js
	bindings/python/run-tests tests/test_memory.py
	bindings/cpp/run-tests memory
	ffi/tests/run --memory

# How many power cuts, and how many damaged directories, `make power-cuts` checks.
STATES ?= 50000
power-cuts: build ## STATES=50000 power cuts under load, and as many damaged logs; SEED=1
	LIBRAFT_SEED=$(SEED) LIBRAFT_POWER_CUTS=$(STATES) LIBRAFT_DAMAGES=$(STATES) $(CARGO) test --locked \
	    -p libraft-storage --test power_cut --test damage -- --nocapture --test-threads 1

# The release profile optimises the whole program at once, which is slow.
MINUTES = $(if $(filter release,$(PROFILE)),three to five minutes,a minute)
TAKES   = "building with the $(PROFILE) profile: $(MINUTES) on two cores"

# One line of .ci/dist/targets; by default all.
TARGET ?=
dist: ## build the packages of all platforms into target/dist, or of one: TARGET=aarch64-apple-darwin
	@.ci/setup cross
	.ci/dist/make $(PROFILE) $(TARGET)

package-python: ## build the wheel and the sdist of the Python package, in target/wheels
	@.ci/setup package-python
	@echo $(TAKES)
	$(CARGO) build --locked --profile $(PROFILE) -p libraft-python -p raftctl
	@rm -rf target/wheels && host=target/wheels/native/$$(rustc --print host-tuple) && mkdir -p $$host && \
	    for file in lib_libraft.so raftctl; do strip -o $$host/$$file $(BUILD)/$$file || exit; done
	bindings/python/package target/wheels/native target/wheels

package-java: ## build the jar for Java programs, with the native library inside, and the source and Javadoc jars
	@.ci/setup package-java
	@echo $(TAKES)
	bindings/java/build-native $(PROFILE)
	@bindings/java/package target/java-host target/java

package-node: ## build the npm package, with the native library inside, in target/node
	@.ci/setup package-node
	@echo $(TAKES)
	bindings/node/package --build $(PROFILE)

generate: ## generate the interface of every language from core/src: see docs/interface.md
	@.ci/setup header abi
	$(CARGO) run --locked --quiet -p libraft-generate
	ffi/generate-header
	ffi/check-abi --accept
	.ci/check-readme --write

header: ## generate include/libraft.h from ffi/src
	@.ci/setup header
	ffi/generate-header

abi-accept: ## accept the current ABI as the new baseline
	@.ci/setup abi
	ffi/check-abi --accept

third-party: ## generate THIRD-PARTY-LICENSES
	.ci/third-party-licenses

raftctl: build ## the command line tool for operators, target/release/raftctl
	@$(CARGO) build --locked --profile $(PROFILE) -p raftctl

# If there is no cargo, this installs the library that is already built. That often happens with
# `sudo make install`, because root has no cargo.
install: ## install the library, headers, raftctl, manual, alerts, pkg-config and CMake files (PREFIX, DESTDIR)
	@if command -v $(CARGO) >/dev/null || ! [ -f $(BUILD)/raftctl ]; then $(MAKE) --no-print-directory lib raftctl; fi
	PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" BINDIR="$(BINDIR)" LIBDIR="$(LIBDIR)" INCLUDEDIR="$(INCLUDEDIR)" \
	    SHAREDIR="$(SHAREDIR)" DOCDIR="$(DOCDIR)" MANDIR="$(MANDIR)" COMPLETIONDIR="$(COMPLETIONDIR)" \
	    STRIP="$(STRIP)" ffi/package/pack install $(BUILD)

clean: ## remove everything that was built
	rm -rf target
