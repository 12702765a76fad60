// AES-256 from OpenSSL, with a key for each purpose that is derived from one secret.
#ifndef CIPHER_HPP
#define CIPHER_HPP

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>

enum class Direction { decrypt, encrypt };

inline void check_openssl(bool has_worked) {
  if (!has_worked) throw std::runtime_error("OpenSSL has failed");
}

/// Any number of threads may use it.
class Cipher {
 public:
  explicit Cipher(const std::string &secret)
      : sectors_(derive(secret, 1)), ends_(derive(secret, 2)), values_(derive(secret, 3)) {}

  static constexpr std::size_t sector_bytes = 4096;

  /// Converts one sector of a file in place, and keeps its length. XTS is safe to overwrite, and a
  /// torn write harms no other bytes. It needs 16 bytes, so the end of a file has a stream cipher:
  /// the library only appends there. `nonce` is random for each file.
  void convert(Direction direction, std::span<unsigned char> sector, std::uint64_t nonce,
               std::uint64_t number) const {
    const bool is_whole = sector.size() == sector_bytes;
    const std::array<std::uint64_t, 2> tweak = {nonce, std::byteswap(number * sector_bytes)};
    run(is_whole ? EVP_aes_256_xts() : EVP_aes_256_ctr(), is_whole ? sectors_ : ends_,
        reinterpret_cast<const unsigned char *>(tweak.data()), direction, sector);
  }

  /// Encrypts and authenticates a value, and appends a random nonce and the tag.
  std::string seal(std::string value) const {
    const std::size_t size = value.size();
    value.resize(size + nonce_bytes + tag_bytes);
    auto *bytes = reinterpret_cast<unsigned char *>(value.data());
    check_openssl(RAND_bytes(bytes + size, nonce_bytes) == 1);
    const auto state = run(EVP_aes_256_gcm(), values_, bytes + size, Direction::encrypt, {bytes, size});
    int count = 0;
    check_openssl(EVP_CipherFinal_ex(state.get(), nullptr, &count) == 1);
    unsigned char *tag = bytes + size + nonce_bytes;
    check_openssl(EVP_CIPHER_CTX_ctrl(state.get(), EVP_CTRL_GCM_GET_TAG, tag_bytes, tag) == 1);
    return value;
  }

  std::string unseal(std::string value) const {
    if (value.size() < nonce_bytes + tag_bytes) throw std::runtime_error("a value is damaged");
    const std::size_t size = value.size() - nonce_bytes - tag_bytes;
    auto *bytes = reinterpret_cast<unsigned char *>(value.data());
    const auto state = run(EVP_aes_256_gcm(), values_, bytes + size, Direction::decrypt, {bytes, size});
    unsigned char *tag = bytes + size + nonce_bytes;
    check_openssl(EVP_CIPHER_CTX_ctrl(state.get(), EVP_CTRL_GCM_SET_TAG, tag_bytes, tag) == 1);
    if (int count = 0; EVP_CipherFinal_ex(state.get(), nullptr, &count) != 1) {
      throw std::runtime_error("the secret is wrong, or a value is damaged");
    }
    value.resize(size);
    return value;
  }

 private:
  using Key = std::array<unsigned char, 64>;
  using State = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;
  static constexpr int nonce_bytes = 12, tag_bytes = 16;

  static Key derive(const std::string &secret, unsigned char purpose) {
    Key key{};
    const int size = static_cast<int>(secret.size());
    check_openssl(HMAC(EVP_sha512(), secret.data(), size, &purpose, 1, key.data(), nullptr));
    return key;
  }

  static State run(const EVP_CIPHER *mode, const Key &key, const unsigned char *start,
                   Direction direction, std::span<unsigned char> bytes) {
    State state(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    const int encrypts = direction == Direction::encrypt ? 1 : 0;
    check_openssl(state && EVP_CipherInit(state.get(), mode, key.data(), start, encrypts) == 1);
    int count = static_cast<int>(bytes.size());
    check_openssl(EVP_CipherUpdate(state.get(), bytes.data(), &count, bytes.data(), count) == 1);
    return state;
  }

  Key sectors_, ends_, values_;
};

#endif
