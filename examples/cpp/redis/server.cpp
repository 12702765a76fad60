// A replicated server that speaks Redis's protocol, on one thread and epoll. Any member takes any
// command. Writes are durable and applied once, and reads are linearizable. `make demo-redis`
// builds it, and runs three members:
//
//     redis 1 data-1 6381 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
//     redis 2 data-2 6382 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
//     redis 3 data-3 6383 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
//     redis-cli -p 6382 incr visits
//
// database.hpp lists the commands; MULTI, EXEC, DISCARD and ROLE are here. Clients connect to
// 127.0.0.1. Members on several hosts need LIBRAFT_CLUSTER_KEY in their environment.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <csignal>
#include <iostream>
#include <system_error>

#include "database.hpp"

using namespace std::chrono_literals;

constexpr std::size_t input_bytes_max = 4 << 20;

int checked(int result, const char *call) {
  if (result < 0) throw std::system_error(errno, std::generic_category(), call);
  return result;
}

/// A coroutine that starts at once, and ends by itself.
struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

/// `co_await` waits until a descriptor is ready for these events.
struct Ready : std::suspend_always {
  void await_suspend(std::coroutine_handle<> waiting) const {
    epoll_event event{events | EPOLLONESHOT, {waiting.address()}};
    if (epoll_ctl(epoll, EPOLL_CTL_MOD, descriptor, &event) < 0) {
      checked(epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event), "epoll_ctl");
    }
  }

  int epoll, descriptor;
  std::uint32_t events;
};

/// What a client has asked for, in one entry or query. So a pipeline costs one round trip.
struct Run {
  void add(const resp::Command &command) {
    commands += resp::array(command);
    needs_entry |= Database::needs_entry(command);
    ++count;
  }

  std::string commands;
  std::size_t count = 0;
  bool needs_entry = false;
  /// The header of EXEC's reply.
  std::string prefix;
  /// A BLPOP or BRPOP, which is alone in its run.
  resp::Command pop;
};

/// The commands of one client, and its replies.
class Session {
 public:
  std::string input, output;

  /// Takes the next commands that can go to the group together. It answers those before them that
  /// need no group. Throws if the input is malformed.
  Run next_run(const libraft::Group &group) {
    Run run;
    std::string_view rest = input, taken = rest;
    while (run.prefix.empty() && run.pop.empty()) {
      const auto command = resp::take_command(rest);
      if (!command) break;
      const std::string &name = command->front();
      const bool blocks = (name == "BLPOP" || name == "BRPOP") && !Database::mistake(*command);
      const bool is_plain = !transaction_ && !blocks && name != "MULTI" && name != "ROLE";
      if (!is_plain && run.count > 0) break;
      taken = rest;
      if (transaction_) {
        continue_transaction(*command, run);
      } else if (name == "MULTI") {
        transaction_.emplace();
        is_aborted_ = false;
        output += resp::ok;
      } else if (name == "ROLE") {
        const bool leads = group.status()->role == libraft::Role::leader;
        output += resp::array(std::array{leads ? "master" : "slave"});
      } else {
        run.add(*command);
        run.pop = blocks ? *command : resp::Command();
      }
    }
    input.erase(0, input.size() - taken.size());
    return run;
  }

 private:
  /// An entry is atomic, so a transaction is only a run that ends with EXEC.
  void continue_transaction(const resp::Command &command, Run &run) {
    if (command[0] == "EXEC" && !is_aborted_) {
      run = *std::exchange(transaction_, std::nullopt);
      run.prefix = resp::array_of(run.count);
    } else if (command[0] == "EXEC" || command[0] == "DISCARD") {
      transaction_.reset();
      output += command[0] == "EXEC" ? resp::error("EXECABORT Transaction discarded") : resp::ok;
    } else {
      const auto mistake = Database::mistake(command);
      is_aborted_ |= mistake || transaction_->commands.size() > input_bytes_max;
      if (!is_aborted_) transaction_->add(command);
      output += mistake.value_or("+QUEUED\r\n");
    }
  }

  std::optional<Run> transaction_;
  bool is_aborted_ = false;
};

class Server {
 public:
  Server(const libraft::NodeOptions &of_node, const libraft::GroupOptions &of_group)
      : node_(libraft::Node::open(of_node).value()),
        group_(node_.start_group(of_group, std::make_unique<Database>(queue_)).value()) {}

  /// Returns the result of closing the node, once `stop` is readable.
  libraft::Result<void> run(int listener, int stop) {
    poll_queue();
    accept_clients(listener);
    close_node(stop);
    std::array<epoll_event, 256> events{};
    while (!closed_) {
      const int count = epoll_wait(epoll_, events.data(), events.size(), -1);
      for (const epoll_event &event : events | std::views::take(std::max(count, 0))) {
        std::coroutine_handle<>::from_address(event.data.ptr).resume();
      }
    }
    return *closed_;
  }

 private:
  Ready ready(int descriptor, std::uint32_t events = EPOLLIN) const {
    return {{}, epoll_, descriptor, events};
  }

  Detached poll_queue() {
    for (const int descriptor = queue_.fd().value();;) {
      co_await ready(descriptor);
      queue_.poll().value();
    }
  }

  Detached close_node(int stop) {
    co_await ready(stop);
    closed_ = co_await node_.close(queue_);
  }

  Detached accept_clients(int listener) {
    for (;;) {
      co_await ready(listener);
      if (const int client = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK); client >= 0) {
        serve(client);
      }
    }
  }

  Detached serve(int client) {
    Session session;
    try {
      while (session.input.size() <= input_bytes_max) {
        const Run run = session.next_run(group_);
        if (run.count == 0 && run.prefix.empty() && session.output.empty()) {
          co_await ready(client);
          if (!receive(client, session.input)) break;
          continue;
        }
        const auto end = run.pop.empty() ? Clock::time_point() : deadline(run.pop.back());
        libraft::Result<std::string> replies = std::string();
        while (run.count > 0) {
          if (run.needs_entry) {
            // With a key, the library repeats a proposal through a failover, and applies it once.
            replies = result_of(co_await group_.propose(run.commands, {.idempotent = true}, queue_));
          } else {
            replies = result_of(co_await group_.query(run.commands, queue_));
          }
          if (!replies || *replies != resp::nil_array || run.pop.empty()) break;

          // The lists are empty. Wait until one exists, and try again: another client may win.
          resp::Command exists(run.pop.begin(), run.pop.end() - 1);
          exists[0] = "EXISTS";
          libraft::QueryWatch watch = group_.watch(resp::array(exists)).value();
          bool has_item = false;
          while (!has_item && Clock::now() < end) {
            const libraft::Timeout pause = std::min<libraft::Timeout>(end - Clock::now(), 1s);
            (void)co_await watch.ready({pause, queue_});
            const auto answer = watch.take().value();
            has_item = answer && answer->result != resp::number(0);
            // An item must not be popped for a client that has left.
            if (!receive(client, session.input) || session.input.size() > input_bytes_max) {
              throw std::runtime_error("the client has left");
            }
          }
          if (!has_item) break;
        }
        session.output += replies ? run.prefix + *replies : failure(replies.error(), run);
        while (!send_some(client, session.output)) co_await ready(client, EPOLLOUT);
      }
    } catch (const std::exception &error) {
      session.output += resp::error(std::string("ERR ") + error.what());
      send(client, session.output.data(), session.output.size(), MSG_NOSIGNAL);
    }
    close(client);
  }

  using Clock = std::chrono::steady_clock;

  static Clock::time_point deadline(const std::string &seconds) {
    const std::chrono::duration<double> timeout(std::stod(seconds));
    if (!(timeout > 0s && timeout < 1000000h)) return Clock::time_point::max();
    return Clock::now() + std::chrono::ceil<Clock::duration>(timeout);
  }

  static libraft::Result<std::string> result_of(auto answered) {
    return answered ? libraft::Result<std::string>(std::move(answered->result)) : answered.error();
  }

  /// After TRYAGAIN the commands have had no effect. After UNKNOWN they may have one.
  static std::string failure(const libraft::Error &error, const Run &run) {
    const bool is_rejected = error.outcome() == libraft::Outcome::rejected;
    const std::string reply = resp::error((is_rejected ? "TRYAGAIN " : "UNKNOWN ") + error.message());
    const std::size_t count = run.prefix.empty() ? run.count : 1;
    return std::views::repeat(reply, count) | std::views::join | std::ranges::to<std::string>();
  }

  /// Returns false if the client has left.
  static bool receive(int client, std::string &input) {
    static std::array<char, 64 << 10> buffer;
    const ssize_t count = read(client, buffer.data(), buffer.size());
    if (count > 0) input.append(buffer.data(), static_cast<std::size_t>(count));
    return count > 0 || (count < 0 && errno == EAGAIN);
  }

  /// Returns whether all is sent.
  static bool send_some(int client, std::string &output) {
    const ssize_t count = send(client, output.data(), output.size(), MSG_NOSIGNAL);
    if (count < 0 && errno != EAGAIN) checked(-1, "send");
    if (count > 0) output.erase(0, static_cast<std::size_t>(count));
    return output.empty();
  }

  int epoll_ = checked(epoll_create1(0), "epoll_create1");
  libraft::Queue queue_ = libraft::Queue::open().value();
  libraft::Node node_;
  libraft::Group group_;
  std::optional<libraft::Result<void>> closed_;
};

int listen_on(int port) {
  const int listener = checked(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), "socket");
  const int on = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // clients inherit it
  const sockaddr_in address{
      AF_INET, htons(static_cast<std::uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
  checked(bind(listener, reinterpret_cast<const sockaddr *>(&address), sizeof address), "bind");
  checked(listen(listener, SOMAXCONN), "listen");
  return listener;
}

int main(int count, char **words) try {
  if (count < 5) throw std::invalid_argument("usage: redis NODE_ID DIRECTORY PORT ADDRESS...");
  libraft::GroupOptions of_group{.group_id = 1};
  for (const char *address : std::span(words + 4, words + count)) {
    of_group.initial_members.push_back({of_group.initial_members.size() + 1, address});
  }
  libraft::NodeOptions of_node{
      .cluster = "redis", .node_id = std::stoull(words[1]), .directory = words[2]};
  of_node.listen_address = of_group.initial_members.at(of_node.node_id - 1).address;
  if (const char *key = std::getenv("LIBRAFT_CLUSTER_KEY")) of_node.credentials.cluster_key = key;

  // The node's threads inherit this mask, so only the descriptor gets the signals.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  sigprocmask(SIG_BLOCK, &signals, nullptr);
  const int stop = checked(signalfd(-1, &signals, 0), "signalfd");
  Server(of_node, of_group).run(listen_on(std::stoi(words[3])), stop).value();
} catch (const std::exception &error) {
  std::cerr << "redis: " << error.what() << "\n";
  return 1;
}
