// The credentials with which a node authenticates to the other nodes of its cluster.
#ifndef LIBRAFT_CREDENTIALS_HPP
#define LIBRAFT_CREDENTIALS_HPP

#include <string>
#include <utility>

#include "error.hpp"
#include "result.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Credentials for Node::set_credentials: a cluster key, or a certificate.
class Credentials {
 public:
  /// One or more cluster keys, separated by spaces. The node authenticates with the first, and
  /// accepts nodes that have any of them.
  static Credentials cluster_key(std::string keys) {
    Credentials credentials;
    credentials.cluster_key_ = std::move(keys);
    return credentials;
  }

  /// A certificate issued by your own certificate authority. Each argument is the path of a PEM
  /// file, or its content.
  static Credentials certificate(std::string certificate, std::string private_key,
                                 std::string authorities) {
    Credentials credentials;
    credentials.certificate_ = std::move(certificate);
    credentials.private_key_ = std::move(private_key);
    credentials.authorities_ = std::move(authorities);
    return credentials;
  }

 private:
  friend class Node;
  Credentials() = default;

  std::string cluster_key_;
  std::string certificate_;
  std::string private_key_;
  std::string authorities_;
};

/// Generates a new cluster key. Give the same key to all nodes of a cluster, in the option
/// `cluster_key`, and keep it secret.
///
/// Errors: Code::io if the system has no random numbers.
inline Result<std::string> generate_cluster_key() {
  char key[LIBRAFT_CLUSTER_KEY_BYTES];
  const Result<void> made = detail::checked([&](libraft_error **error) {
    return libraft_generate_cluster_key(key, sizeof key, error);
  });
  return made ? Result<std::string>(std::string(key)) : made.error();
}

LIBRAFT_NAMESPACE_END

#endif
