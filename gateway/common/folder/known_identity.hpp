// The identity of the node's cluster, and its `founders` file in the data folder.
//
//   founders := ("site ", number)? number*      the site unless it is 0, and the incarnations; never empty
//   number   := 16 hexadecimal digits, "\n"
#pragma once

#include <mutex>
#include <string>

#include "gateway/common/folder/protected_file.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

extern const FileFormat kFoundersFormat;

/// What the file holds.
struct StoredIdentity {
  Founders founders{};
  std::uint64_t site = 0;
  bool operator==(const StoredIdentity&) const = default;
};

/// Empty if the file is missing, or damaged beyond repair. Errors: io_error.
Result<StoredIdentity> read_founders_file(const std::string& data);

class KnownIdentity {
 public:
  KnownIdentity(std::string data, ClusterIdentity identity)
      : data_(std::move(data)), identity_(std::move(identity)) {}

  /// Any thread.
  ClusterIdentity get() const;
  /// Any thread; never waits for the disk. Returns true if save() has something new to write.
  bool set(const ClusterIdentity& identity);
  /// Writes the file unless it is up to date. One thread, which must hold the folder's lock.
  Result<void> save();

 private:
  std::string data_;
  mutable std::mutex mutex_;
  ClusterIdentity identity_;  // under the mutex
  StoredIdentity saved_;
};

}  // namespace dkv
