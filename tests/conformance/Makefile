# Builds the drivers of drivers.toml, and runs a command of src/main.rs with them. For example:
#   make -C tests/conformance scenarios DRIVERS="c python" ARGS="--scenario close"

ALL     := rust c cpp cpp-noexcept python node java
DRIVERS ?=
ARGS    ?=
PROFILE ?= dev

ROOT   := ../..
TARGET := $(ROOT)/target
FOLDER := $(PROFILE:dev=debug)
BUILD  := $(TARGET)/$(FOLDER)
export CARGO_TARGET_DIR := $(abspath $(TARGET))
export PATH := $(CARGO_TARGET_DIR)/tools/bin:$(PATH)
CARGO_BUILD := cargo build --locked --profile $(PROFILE)

.PHONY: all scenarios exit-matrix bench-members examples $(ALL) always

all: $(or $(DRIVERS),$(ALL))
	$(CARGO_BUILD) -p libraft-conformance

scenarios exit-matrix: all
	@cd $(ROOT) && exec target/$(FOLDER)/conformance $@ --profile $(PROFILE) $(DRIVERS:%=--driver %) $(ARGS)

# For `make bench-interfaces`.
bench-members: $(BUILD)/bench-c $(BUILD)/bench-cpp python node java
	$(CARGO_BUILD) -p libraft-bench

# For `make demo-mixed`.
examples: $(BUILD)/kv-c java
	$(CARGO_BUILD) -p kv -p libraft-demo
	javac --release 25 -cp $(TARGET)/java/classes -d $(TARGET)/java-driver $(ROOT)/examples/java/Kv.java
	mkdir -p $(TARGET)/node-kv/node_modules
	ln -sfn ../../../bindings/node $(TARGET)/node-kv/node_modules/libraft

# It is built with the runner.
rust:

python:
	$(ROOT)/bindings/python/stage $(PROFILE)

node:
	node $(ROOT)/bindings/node/build.mjs $(PROFILE)

java:
	mvn -B -q -f $(ROOT)/bindings/java -Dcargo.profile=$(PROFILE) compile
	javac --release 25 -Xlint:all -Werror -cp $(TARGET)/java/classes -d $(TARGET)/java-driver drivers/java/*.java

c cpp cpp-noexcept: %: $(BUILD)/driver-%

$(BUILD)/driver-c: drivers/c/*
$(BUILD)/driver-cpp $(BUILD)/driver-cpp-noexcept: drivers/cpp/*
$(BUILD)/driver-cpp-noexcept: CXXFLAGS += -fno-exceptions -fno-rtti
$(BUILD)/bench-c: $(ROOT)/tests/bench/interfaces/member.c
$(BUILD)/bench-cpp: $(ROOT)/tests/bench/interfaces/member.cpp
$(BUILD)/kv-c: $(ROOT)/examples/c/kv.c $(ROOT)/examples/c/server.*

LIBRARY := $(BUILD)/libraft.a $(ROOT)/include/*.h* $(ROOT)/include/libraft/*
# The rename keeps a link that was killed from passing as up to date.
LINK = $(if $(PROFILE:dev=),-O2) -g1 -Wall -Wextra -pedantic -Werror -Wshadow -Wconversion \
    -I$(ROOT)/include $(filter %.c %.cpp,$^) $(BUILD)/libraft.a -pthread -ldl -lm -o $@.new && mv $@.new $@

$(BUILD)/driver-c $(BUILD)/kv-c $(BUILD)/bench-c: $(LIBRARY)
	@$(CC) -std=c23 $(CFLAGS) $(LINK)

$(BUILD)/driver-cpp $(BUILD)/driver-cpp-noexcept $(BUILD)/bench-cpp: $(LIBRARY)
	@$(CXX) -std=c++23 $(CXXFLAGS) $(LINK)

$(BUILD)/libraft.a: always
	$(CARGO_BUILD) -p libraft-ffi
