// Values: bytes, errors, and results.
#include <array>
#include <vector>

#include "harness.hpp"

using namespace testing;
using libraft::bytes_view;

TEST_CASE("bytes are made of whatever holds bytes, without a copy") {
  const std::string text = "hello";
  const std::vector<std::uint8_t> numbers = {1, 2, 3};
  const std::array<unsigned char, 2> array = {7, 8};
  CHECK(bytes_view(text).data() == reinterpret_cast<const std::uint8_t *>(text.data()));
  CHECK(bytes_view("hello") == bytes_view(text));
  CHECK(bytes_view(std::string_view("a\0b", 3)).size() == 3);
  CHECK(bytes_view(numbers)[2] == 3);
  CHECK(bytes_view(array).size() == 2);
  CHECK(bytes_view().empty());
  CHECK(bytes_view("hello") != bytes_view("hellO"));
  CHECK_FALSE(std::is_constructible_v<bytes_view, std::vector<int>>);
}

TEST_CASE("a part of bytes never goes beyond them") {
  const bytes_view bytes = "hello";
  CHECK(bytes.sub(1, 3).text() == "ell");
  CHECK(bytes.sub(3).text() == "lo");
  CHECK(bytes.sub(3, 100).text() == "lo");
  CHECK(bytes.sub(100).empty());
  CHECK(bytes.sub(SIZE_MAX, SIZE_MAX).empty());
}

TEST_CASE("a result is a value or an error") {
  libraft::Result<std::string> good = std::string("value");
  CHECK(good);
  CHECK(*good == "value");
  CHECK(good->size() == 5);
  CHECK(good.error().code() == libraft::Code::ok);
  const libraft::Result<std::string> bad = libraft::Error(libraft::Code::busy, "not now");
  CHECK_FALSE(bad.has_value());
  CHECK(bad.error().code() == libraft::Code::busy);
  CHECK(std::string(bad.error().what()) == "not now");
  CHECK(std::string(bad.error().name()) == "BUSY");
  CHECK(libraft::Result<std::string>(bad).value_or("other") == "other");
  CHECK(libraft::Result<void>());
  const libraft::Result<std::optional<std::string>> none = std::nullopt, text = good.value();
  CHECK((none.has_value() && text.has_value()));
  CHECK((!none.value() && text.value() == "value"));
}

#if LIBRAFT_EXCEPTIONS
TEST_CASE("the value of a failed call is its error, thrown as the class of its kind") {
  const libraft::Result<int> result = libraft::Error(libraft::Code::not_leader, "ask another");
  CHECK_THROWS_AS(result.value(), libraft::NotLeaderError);
  CHECK_THROWS_AS(*result, libraft::Error);
  CHECK_THROWS_WITH(result.value(), "ask another");
  const libraft::Result<void> nothing = libraft::Error(libraft::Code::timeout, "late");
  CHECK_THROWS_AS(nothing.value(), libraft::UnavailableError);
  // Without an error object, the outcome is unknown.
  CHECK_THROWS_AS(libraft::throw_error(libraft::Error::copy(nullptr, LIBRAFT_ERR_TIMEOUT)),
                  libraft::OutcomeUnknownError);
  CHECK_THROWS_AS(libraft::throw_error(libraft::Error::copy(nullptr, LIBRAFT_ERR_APPLY_FAILED)),
                  libraft::StateMachineError);
  const libraft::Error newer(static_cast<libraft::Code>(999), "of a newer library");
  CHECK_THROWS_AS(libraft::throw_error(newer), libraft::Error);
}
#endif
