// The library's log.
#ifndef LIBRAFT_LOG_HPP
#define LIBRAFT_LOG_HPP

#include <functional>
#include <string_view>
#include <utility>

#include "callback.hpp"

LIBRAFT_NAMESPACE_BEGIN

enum class LogLevel : std::int32_t {
  off = LIBRAFT_LOG_OFF,
  /// Something is out of service.
  error = LIBRAFT_LOG_ERROR,
  /// Something went wrong, and the library handled it.
  warn = LIBRAFT_LOG_WARN,
  /// Information for operators.
  info = LIBRAFT_LOG_INFO,
  /// Information for developers.
  debug = LIBRAFT_LOG_DEBUG,
  trace = LIBRAFT_LOG_TRACE,
};

/// A log record. Its strings are valid only during the call.
struct LogRecord {
  LogLevel level;
  /// The part of the library, and the line in its source; 0 if it is not known.
  std::string_view target;
  std::uint32_t line;
  /// What happened, and to what, as "message key=value ...".
  std::string_view message;
};

/// Sets the process-wide log callback, replacing the previous one. It receives records of `level`
/// and of more severe levels. An empty function removes it. Without a callback, the library logs
/// nothing.
///
/// Threads: any. The callback is called from any thread, maybe from several at once, maybe inside a
/// call to the library. It must not block for long, and must not call the library.
/// Errors: Code::invalid_argument if there is no such level; Code::unsupported if the program is
/// linked statically and has a subscriber of its own.
inline Result<void> set_log_callback(LogLevel level,
                                     std::function<void(const LogRecord &)> callback) {
  using Callback = std::function<void(const LogRecord &)>;
  const libraft_log_callback on_record = [](void *user_data, const libraft_log_record *record) {
    detail::call_back([&] {
      (*static_cast<Callback *>(user_data))(
          {static_cast<LogLevel>(record->level), record->target, record->line, record->message});
    });
  };
  auto *user_data = callback ? new Callback(std::move(callback)) : nullptr;
  return detail::checked(libraft_set_log_callback, static_cast<std::int32_t>(level),
                         user_data ? on_record : nullptr, user_data, detail::destroy<Callback>);
}

LIBRAFT_NAMESPACE_END

#endif
