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
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override {
    return std::min(scrubber_.wake_at(), compactor_ ? std::min(compactor_->wake_at(), releases_at_) : kNever);
  }

 private:
  /// Tells the compactor of a write to the store. If it has failed, sends `Failed` and returns false.
  template <class Failed>
  bool finish_write(const Result<void>& written, std::size_t bytes, Effects& out);
  void return_space(TimePoint now, Effects& out);

  Address member_;
  std::shared_ptr<Store> store_;
  Scrubber scrubber_;
  std::optional<Compactor> compactor_;  // only for a store with a file
  TimePoint releases_at_{};             // its free pages
};

}  // namespace dkv
