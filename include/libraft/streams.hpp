// The buffered streams of SnapshotWriter::stream and SnapshotReader::stream.
#ifndef LIBRAFT_STREAMS_HPP
#define LIBRAFT_STREAMS_HPP

#include <algorithm>
#include <array>
#include <istream>
#include <limits>
#include <locale>
#include <ostream>

#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace detail {

/// A stream that is its own buffer, and keeps the library's error. Its text is the same on every
/// member, whatever the locale of the process.
template <typename Stream>
class SnapshotStream : protected std::streambuf {
 public:
  Stream stream{this};

 protected:
  SnapshotStream() {
    stream.imbue(std::locale::classic());
    stream.precision(std::numeric_limits<double>::max_digits10);
  }

  std::array<char, 64 << 10> bytes_;
  Result<void> so_far_;
};

class SnapshotOutput final : public SnapshotStream<std::ostream> {
 public:
  explicit SnapshotOutput(libraft_snapshot_writer *to) : writer(to) { (void)sync(); }

  libraft_snapshot_writer *writer;

  /// Fails if anything that was put into the stream is not in the snapshot.
  Result<void> flush() {
    if (sync() == 0 && stream.fail()) {
      return Error(Code::save_failed, "the stream of the snapshot has failed");
    }
    return so_far_;
  }

 private:
  int sync() override {
    if (so_far_ && pptr() != pbase()) {
      const auto size = static_cast<std::size_t>(pptr() - pbase());
      so_far_ = checked(libraft_snapshot_writer_write, writer, pbase(), size);
    }
    setp(bytes_.data(), bytes_.data() + bytes_.size());
    return so_far_ ? 0 : -1;
  }

  int_type overflow(int_type next) override {
    if (sync() != 0) {
      return traits_type::eof();
    }
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }
};

/// Also reads the `inf` and `nan` that a stream writes.
class RealsInput final : public std::num_get<char> {
  using State = std::ios_base::iostate;

  template <typename Real>
  iter_type read(iter_type at, iter_type end, std::ios_base &in, State &state, Real &real) const {
    const bool is_negative = at != end && *at == '-';
    std::advance(at, is_negative ? 1 : 0);
    if (at != end && (*at == 'i' || *at == 'n')) {
      std::string word;
      for (; at != end && word.size() < 3; ++at) {
        word += *at;
      }
      using Limits = std::numeric_limits<Real>;
      real = word == "inf" ? Limits::infinity() : Limits::quiet_NaN();
      state |= word == "inf" || word == "nan" ? State() : std::ios_base::failbit;
    } else {
      at = num_get::do_get(at, end, in, state, real);
    }
    real = is_negative ? -real : real;
    return at;
  }

  using num_get::do_get;
  iter_type do_get(iter_type at, iter_type end, std::ios_base &in, State &state,
                   float &real) const override {
    return read(at, end, in, state, real);
  }
  iter_type do_get(iter_type at, iter_type end, std::ios_base &in, State &state,
                   double &real) const override {
    return read(at, end, in, state, real);
  }
};

class SnapshotInput final : public SnapshotStream<std::istream> {
 public:
  explicit SnapshotInput(libraft_snapshot_reader *reader) : reader_(reader) {
    stream.imbue(std::locale(std::locale::classic(), new RealsInput));
  }

  /// Takes up to `capacity` of the bytes that were read ahead.
  std::size_t take(char *to, std::size_t capacity) {
    const std::size_t count = std::min(capacity, ahead());
    sgetn(to, static_cast<std::streamsize>(count));
    return count;
  }

  std::size_t ahead() const noexcept { return static_cast<std::size_t>(egptr() - gptr()); }

  /// A loop that reads until the end leaves the stream failed. Any other failure is an error.
  Result<void> check() const {
    if (so_far_ && stream.fail() && (stream.bad() || !stream.eof())) {
      return Error(Code::restore_failed, "the stream of the snapshot has failed before its end");
    }
    return so_far_;
  }

 private:
  int_type underflow() override {
    std::size_t count = 0;
    if (so_far_) {
      so_far_ =
          checked(libraft_snapshot_reader_read, reader_, bytes_.data(), bytes_.size(), &count);
    }
    setg(bytes_.data(), bytes_.data(), bytes_.data() + count);
    return count == 0 ? traits_type::eof() : traits_type::to_int_type(bytes_[0]);
  }

  libraft_snapshot_reader *reader_;
};

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
