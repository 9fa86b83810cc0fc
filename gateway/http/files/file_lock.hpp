// The state locking of Terraform and OpenTofu: LOCK, UNLOCK, and a write with a lock's ID.
//
// The lock of KEY is the record "KEY.lock{KEY}", whose value is the JSON that LOCK sent. Its prefix puts it
// under the grant of KEY, and its hash tag into the slot of KEY.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "gateway/http/kv/key_api.hpp"

namespace dkv::http {

/// Reads the lock, and then writes on the condition that the lock is unchanged. Starts over if it has
/// changed.
///
/// A write of the file is one atomic batch with a conditional touch of the lock. Unlike a check, that needs
/// no transactions; within one slot, it takes the largest value.
class FileLock final : public KeyRequest {
 public:
  /// `write`: the authorized put or delete of the file. `id`: the parameter ID, which LOCK and UNLOCK ignore.
  /// Errors: bad_request.
  static Result<std::unique_ptr<FileLock>> parse(KeyRequest write, const Request& request, std::string id);

  explicit FileLock(KeyRequest write) : KeyRequest(std::move(write)) {}

  rpc::Request request() const override;
  bool prepare_next_attempt(rpc::Reply& reply) override;
  Answer finish(KeyApi& keys, rpc::Reply&& reply) const override;

 private:
  enum class Action : std::uint8_t { lock, unlock, force_unlock, write };
  /// What the operations point into.
  struct Bytes {
    std::shared_ptr<const Owned> file;
    std::string lock_key;
  };

  bool take_lock_record(OperationResult& record);

  Action action_ = Action::write;
  std::string id_;
  /// A state whose own name ends like a lock address. Its lock is in another slot, and perhaps outside the
  /// caller's grant, so the write only compares the ID first.
  bool is_lock_elsewhere_ = false;
  std::shared_ptr<const Bytes> bytes_;
  std::optional<Condition> unchanged_;  // holds while the lock is as it was read; nothing: it is to be read
  std::optional<std::string> holder_;   // the JSON of another's lock, which refuses this request
};

}  // namespace dkv::http
