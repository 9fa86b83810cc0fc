// One run of a function that Client::transact() was given: what it has read, and what it will write.
//
// Each read is an atomic batch that also checks all earlier reads, so the function never sees a torn state.
// Writes are buffered, and reads see them. After a read has failed, every later one fails alike and nothing
// is committed, whatever the function returns. Errc::aborted means that an earlier read has changed.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/client/options.hpp"

namespace dkv {

class Client;

class Transaction {
 public:
  using Value = std::optional<std::string>;  // empty: the key is missing
  using Records = std::map<std::string, std::string>;

  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  Result<Value> get(std::string_view key);
  /// One value per key, in one request.
  Result<std::vector<Value>> get_many(const std::vector<std::string>& keys);
  /// All keys with the prefix. Errors: too_large for more than 1,000 stored keys.
  Result<Records> scan(std::string_view prefix);

  void put(std::string_view key, std::string_view value, Ttl ttl = {});
  void remove(std::string_view key);
  /// Buffers a copy of any write or check. If its condition fails at the commit, transact() returns
  /// condition_failed. A get fails the transaction with bad_request.
  void add(const Operation& operation);

 private:
  friend class Client;
  Transaction(Client& client, const CallOptions& options) : client_(client), options_(options) {}

  /// Runs the function, and commits unless it or a read has failed.
  Result<void> run(const std::function<Result<void>(Transaction&)>& function);
  bool has_conflict() const { return failure_ && failure_->code == Errc::aborted; }

  std::vector<OperationResult> execute(std::span<const Operation> operations, const CallOptions& options);
  void read_prefix(std::string_view prefix);
  void commit();
  bool is_replaced(std::string_view key) const;
  Value visible(std::string_view key, Value value) const;
  std::string_view keep(std::string_view text);

  Client& client_;
  const CallOptions& options_;
  std::deque<std::string> texts_;  // what the operations below refer to
  std::vector<Operation> checks_;  // one for each key and prefix that was read
  std::map<std::string, Value> values_;
  std::map<std::string, Records, std::less<>> prefixes_;
  std::vector<Operation> buffered_;
  /// By key, from its last put or delete on.
  std::map<std::string, std::vector<Operation>, std::less<>> writes_;
  std::optional<Error> failure_;
};

}  // namespace dkv
