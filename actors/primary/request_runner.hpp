// Takes a client's request from its arrival at a primary until its reply is queued. The request is refused,
// waits in the AdmissionQueue, becomes a transaction over several shards, or is executed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/admission/admission_queue.hpp"
#include "actors/backup/backup_source.hpp"
#include "actors/primary/key_waits.hpp"
#include "actors/primary/primary_core.hpp"
#include "actors/transaction/transactions.hpp"

namespace dkv {

class RequestRunner final : private RequestHandler, public TransactionHost {
 public:
  /// Both must outlive it.
  RequestRunner(PrimaryCore& core, BackupSource& backups);

  void submit(CallPtr&& call, TimePoint now, Effects& out);
  /// Runs the waiting requests that are due. Call at the end of each turn, before its frame is sealed.
  void resume(TimePoint now, Effects& out);
  /// Call after the turn's commit.
  void send_replies(TimePoint now, Effects& out);
  /// For a serving primary.
  TimePoint wake_at() const;

  void on_pages_loaded(const PagesLoaded& message);
  void on_quota_changed(TimePoint now, Effects& out);
  /// A migration has begun to hold slots.
  void on_hold(Effects& out);
  /// Ends that hold, and runs the requests that have waited for it.
  void release_hold(TimePoint now, Effects& out);
  /// See PrimaryActor.
  void set_has_successor(bool has_successor) { has_successor_ = has_successor; }

  /// Unsent replies and messages have reached their memory limit. Transactions may take half of it.
  bool is_overloaded() const;
  AdmissionQueue& admission() { return admission_; }
  Transactions& transactions() { return transactions_; }
  const Transactions& transactions() const { return transactions_; }

 private:
  bool prepare(ShardCall& call, TimePoint now) override;
  std::optional<WaitFor> run(ShardCall& call, TimePoint now, Effects& out) override;
  rpc::Reply refusal(const rpc::Request& request, WaitReason reason, Error error) const override;

  bool is_held(std::optional<SlotId> slot) const override;
  bool awaits_successor() const override;
  void answer(CallPtr&& call, Response&& response) override;
  void wake(WaitReason reason, std::uint64_t subject) override { admission_.wake(reason, subject); }

  // Steps of run(), which return what it returns.
  std::optional<WaitFor> run_atomic(ShardCall& call, TimePoint now, Effects& out);
  std::optional<WaitFor> execute(ShardCall& call, TimePoint now, Effects& out);
  std::optional<WaitFor> reply_now(ShardCall& call, rpc::Reply reply, Effects& out);
  std::optional<WaitFor> reply_later(ShardCall& call, Response&& response);
  std::optional<WaitFor> reply_later(ShardCall& call, ReplyTerms terms);

  KeyWaits::Decision decide_wait(ShardCall& call, TimePoint now);
  std::optional<WaitFor> wait_for_room(ShardCall& call);
  bool admits_waiting_transaction() const;
  void release_outcomes(CallPtr call, Effects& out);
  Response answer_lease_query(const rpc::Request& request, TimePoint now, Effects& out);
  void count_operations(const rpc::Request& request, bool has_writes);
  void invite_retry(rpc::Reply& reply) const;

  PrimaryCore& core_;
  BackupSource& backups_;
  bool has_successor_ = false;
  KeyWaits waits_{core_.state, admission_,
                  core_.options.waits};  // the next two hold calls with positions in it
  Transactions transactions_;
  AdmissionQueue admission_;  // its requests are in the lock table, so it is destroyed first
};

}  // namespace dkv
