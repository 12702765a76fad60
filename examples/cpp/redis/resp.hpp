// Redis's protocol, RESP2: commands as clients send them, and replies.
#ifndef RESP_HPP
#define RESP_HPP

#include <charconv>
#include <cstdint>
#include <format>
#include <optional>
#include <ranges>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace resp {

/// Its name, in capitals, and its arguments.
using Command = std::vector<std::string>;

inline std::optional<std::int64_t> to_number(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, failure] = std::from_chars(text.begin(), text.end(), number);
  return failure == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

inline std::string capitals(std::string word) {
  for (char &letter : word) {
    letter = letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 'a' + 'A') : letter;
  }
  return word;
}

inline std::optional<std::string_view> take_line(std::string_view &input) {
  const std::size_t end = input.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view line = input.substr(0, end);
  input.remove_prefix(end + 1);
  return line.substr(0, end - (line.ends_with('\r') ? 1 : 0));
}

inline std::size_t length_of(std::string_view line, char mark) {
  const auto length = line.starts_with(mark) ? to_number(line.substr(1)) : std::nullopt;
  if (!length || *length < 0) throw std::runtime_error("Protocol error");
  return static_cast<std::size_t>(*length);
}

/// Takes the first command off `input`, if all of it is there. Throws if that is malformed.
inline std::optional<Command> take_command(std::string_view &input) {
  std::string_view rest = input;
  Command command;
  while (command.empty()) {
    const auto first = take_line(rest);
    if (!first) return std::nullopt;
    if (!first->starts_with('*')) {  // a line that a person has typed
      for (const auto word : std::views::split(*first, ' ')) {
        if (!word.empty()) command.emplace_back(word.begin(), word.end());
      }
      continue;
    }
    for (std::size_t count = length_of(*first, '*'); count > 0; --count) {
      const auto line = take_line(rest);
      const std::size_t length = line ? length_of(*line, '$') : 0;
      if (!line || rest.size() < length + 2) return std::nullopt;
      command.emplace_back(rest.substr(0, length));
      rest.remove_prefix(length + 2);
    }
  }
  command[0] = capitals(command[0]);
  input = rest;
  return command;
}

inline constexpr auto ok = "+OK\r\n", nil = "$-1\r\n", nil_array = "*-1\r\n";

inline std::string number(std::integral auto value) { return std::format(":{}\r\n", value); }
inline std::string array_of(std::size_t count) { return std::format("*{}\r\n", count); }
inline std::string bulk(std::string_view text) {
  return std::format("${}\r\n{}\r\n", text.size(), text);
}
inline std::string error(std::string text) {
  std::erase_if(text, [](char letter) { return letter == '\r' || letter == '\n'; });
  return "-" + text + "\r\n";
}
std::string array(std::ranges::sized_range auto &&texts) {
  std::string reply = array_of(std::ranges::size(texts));
  for (const auto &text : texts) reply += bulk(text);
  return reply;
}

}  // namespace resp

#endif
