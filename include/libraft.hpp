/*
 * libraft for C++: a program becomes a member of a Raft cluster.
 *
 * SPDX-License-Identifier: Apache-2.0
 *
 * A program opens a Node, which has an identity, an address and a data directory. It starts Groups
 * on the node, each with a state machine that it derives from StateMachine, and proposes entries.
 * Every member of a group applies the same entries in the same order. Acknowledged entries survive
 * the loss of a minority of the members. A program that needs only keys, watches and locks writes
 * no state machine: it opens a Store (libraft/store.hpp). A process that is no member reaches the
 * groups through a Client (libraft/client.hpp). The catalog, effects, checkpoint stores, supplied
 * connections and stopped nodes are in libraft/experimental.hpp.
 *
 * The C++ API consists of headers only and needs C++23. It is built on the C API in
 * libraft.h and uses the same names. What is not explained here is explained there.
 *
 *   make install PREFIX=/usr/local
 *   c++ -std=c++23 program.cpp $(pkg-config --cflags --libs libraft)
 *
 *
 * A COMPLETE PROGRAM: a group of one member, whose state is a sum
 *
 *   #include <iostream>
 *   #include <libraft.hpp>
 *
 *   using namespace std::chrono_literals;
 *
 *   class Sum : public libraft::StateMachine {
 *     libraft::Result<void> apply(libraft::ApplyRequest &request) override {
 *       for (const libraft::Entry entry : request.entries()) {
 *         sum_ += entry.data.size();
 *         request.set_result(entry.position, std::to_string(sum_));
 *       }
 *       return {};
 *     }
 *     libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
 *       return writer.write({&sum_, sizeof sum_});
 *     }
 *     libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
 *       return reader.read_exactly(&sum_, sizeof sum_);
 *     }
 *     std::uint64_t sum_ = 0;
 *   };
 *
 *   int main() try {
 *     libraft::NodeOptions options;
 *     options.cluster = "hello";
 *     options.node_id = 1;
 *     options.directory = "hello-data";
 *     options.listen_address = "127.0.0.1:4001";
 *     libraft::Node node = libraft::Node::open(options).value();
 *
 *     libraft::GroupOptions group_options;
 *     group_options.group_id = 1;
 *     group_options.initial_members = {{1, "127.0.0.1:4001"}};
 *     libraft::Group group = node.start_group(group_options, std::make_unique<Sum>()).value();
 *     group.wait_ready(10s).value();
 *     libraft::Applied applied = group.propose("hello").value();
 *     std::cout << "applied at " << applied.index << ", the sum is " << applied.result << "\n";
 *   } catch (const libraft::Error &error) {
 *     std::cerr << error.name() << ": " << error.what() << "\n";
 *     return 1;
 *   }
 *
 *
 * CALLS
 *
 * A function that returns a Call returns at once. Its last argument says How it is made:
 *
 *   store.get("a").get()                         waits, and returns a Result
 *   store.get("a", 500ms).value()                the same with a timeout, and returns the value
 *   store.get("a", callback).accepted()          passes the Result to a callback
 *   store.get("a", {500ms, callback}).cancel()   ends it early
 *   store.get("a", {queue, callback})            runs the callback in Queue::poll
 *   co_await store.get("a", queue)               continues there, with the Result
 *
 *
 * ERRORS
 *
 * A function that can fail gives a Result, which is a value or an Error. `value()` throws the error
 * as a class that says what to do next, such as libraft::UnavailableError. A program that is
 * compiled with -fno-exceptions uses the same calls, and checks the Result:
 *
 *   auto applied = group.propose("hello").get();
 *   if (!applied) std::fputs(applied.error().what(), stderr);
 *
 * No exception of the program enters the library. If a state machine throws, its group stops, and
 * calls report what was thrown. If a callback throws, the exception goes to
 * set_stray_exception_handler.
 *
 *
 * OWNERSHIP AND THREADS
 *
 * Node and Group are move-only handles. Destroying a Node closes it, and waits without limit until
 * no callback runs and the data directory is released. Destroying a Group only releases the
 * handle. The library copies the texts and bytes that a program passes to a call. Texts and bytes
 * that a callback receives are valid only until it returns. Any thread may call any function, even
 * while another closes the object. Only moving and destroying it must not overlap with its use. The
 * documentation says which functions block; in a callback they fail with Code::would_deadlock.
 */
#ifndef LIBRAFT_HPP
#define LIBRAFT_HPP

#include "libraft/log.hpp"
#include "libraft/node.hpp"

#endif
