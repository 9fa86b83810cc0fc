// The checkpoint actor: beside each member, on a thread of its own, it writes frozen memtables to the
// store, and records that come from another copy, so that the member never waits for a commit. In between it
// compacts and scrubs the store.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>

#include "actors/runtime/actor.hpp"
#include "actors/store/checkpoint/compactor.hpp"
#include "actors/store/checkpoint/scrubber.hpp"
#include "actors/store/store.hpp"

namespace dkv {

class CheckpointActor : public Actor {
 public:
  CheckpointActor(Address self, std::shared_ptr<Store> store, CompactorOptions options = {},
                  ScrubOptions scrub_options = {});

  void on_start(TimePoint now, Effects&) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override {
    std::visit([&](const auto& message) { handle(message, now, out); }, envelope.message);
  }
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override {
    return std::min(scrubber_.wake_at(), compactor_ ? compactor_->wake_at() : kNever);
  }

 private:
  void handle(const WriteCheckpoint& message, TimePoint now, Effects& out);
  void handle(const BeginImport& message, TimePoint now, Effects& out);
  void handle(const ImportRecords& message, TimePoint now, Effects& out);
  void handle(const CompactStore& message, TimePoint now, Effects& out);
  void handle(const ShardIdle& message, TimePoint now, Effects& out);
  void handle(const ScrubStore& message, TimePoint, Effects&) { scrubber_.on_request(message.token); }
  template <class Other>
  void handle(const Other&, TimePoint, Effects&) {}

  Address member_;
  std::shared_ptr<Store> store_;
  Scrubber scrubber_;
  std::optional<Compactor> compactor_;  // only for a store with a file
};

}  // namespace dkv
