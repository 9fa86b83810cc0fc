// The state locking of Terraform and OpenTofu: LOCK, UNLOCK, and a write with a lock's ID.
//
// The lock of KEY is the record "KEY.lock{KEY}", whose value is the JSON that LOCK sent. Its prefix puts it
// under the grant of KEY, and its hash tag into the slot of KEY.
//
// Terraform can lock at any address, and a save names only the lock's ID. So its lock also has a link: a
// record that is named after the ID, and whose value is the lock's key. The link outlives its lock, and so
// tells a lock that has ended from one that was never taken here. It expires only after its holder's unlock.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "gateway/server/http/kv/key_api.hpp"

namespace dkv::http {

/// Reads the lock, and then writes on the condition that the lock is unchanged. Starts over if it has
/// changed. Only an UNLOCK with an ID goes on after its client has left: the client may have repeated the
/// request at another node, and moved on.
///
/// A write of the file is one atomic batch with a conditional touch of the lock. Unlike a check, that needs
/// no transactions; within one slot, it takes the largest value. A full quota refuses a LOCK, and lets the
/// holder's write use its reserve.
class FileLock final : public KeyRequest {
 public:
  /// `write`: the authorized put or delete of the file. `id`: the parameter ID, which LOCK and UNLOCK ignore.
  /// Errors: bad_request.
  static Result<std::unique_ptr<FileLock>> parse(KeyRequest write, const Request& request, std::string id);
  /// Whether the key can have a lock with this description.
  static bool can_lock(const std::string& key, std::string_view description);

  explicit FileLock(KeyRequest write) : KeyRequest(std::move(write)) {}

  /// Makes it read the file first, and store the body there unless the file is a state.
  void upload_unless_state(bool missing_is_state) {
    step_ = Step::read_file;
    missing_is_state_ = missing_is_state;
  }

  void fill(rpc::Request& request) const override;
  bool prepare_next_attempt(rpc::Reply& reply) override;
  Answer finish(KeyApi& keys, rpc::Reply& reply) const override;

 private:
  enum class Action : std::uint8_t { lock, unlock, force_unlock, write };
  enum class Step : std::uint8_t {
    read_file,
    upload,
    read_lock,
    read_link,
    write_link,
    write,
    remove_link,
    expire_link
  };
  /// What the operations point into.
  struct Bytes {
    std::shared_ptr<const Owned> file;
    std::string lock_key;
    std::string link_key;  // empty if the ID is unknown or too long
  };

  void set_keys(std::string lock_key);
  Operation step_operation() const;
  /// These return the next step. If there is none, they leave the final result in their argument.
  std::optional<Step> after_file_read(const OperationResult& file) const;
  std::optional<Step> after_read(OperationResult& record);
  std::optional<Step> after_link_read(OperationResult& link);
  std::optional<Step> after_write(std::vector<OperationResult>& results);

  Action action_ = Action::write;
  Step step_ = Step::read_lock;
  std::string id_;
  std::string link_prefix_;
  bool is_terraform_ = false;  // its lock writes a link, and its save follows one
  bool is_holder_ = false;     // Terraform unlocks, and not by force
  bool missing_is_state_ = false;
  bool has_written_link_ = false;
  bool has_unlocked_ = false;
  bool uses_quota_reserve_ = false;  // a quota has refused the link, or the holder's save, once
  /// The lock is in another slot, and perhaps outside the caller's grant, so the write only compares the ID
  /// first. Or it is on another server, and is not checked.
  bool is_lock_elsewhere_ = false;
  std::shared_ptr<const Bytes> bytes_;
  Condition unchanged_;                // holds while the lock is as it was read
  std::optional<std::string> holder_;  // the JSON of another's lock, which refuses this request
  OperationResult refusal_;            // ok, unless a quota has refused the lock after its link was written
};

}  // namespace dkv::http
