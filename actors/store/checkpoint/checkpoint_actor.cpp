#include "actors/store/checkpoint/checkpoint_actor.hpp"

#include <utility>

namespace dkv {

CheckpointActor::CheckpointActor(Address self, std::shared_ptr<Store> store, CompactorOptions options,
                                 ScrubOptions scrub_options)
    : member_{self.node, Role::member, self.shard},
      store_(std::move(store)),
      scrubber_(member_, *store_, std::move(scrub_options), options.measures) {
  if (StoreSpace* space = store_->space()) compactor_.emplace(member_, *space, std::move(options));
}

void CheckpointActor::on_start(TimePoint now, Effects&) {
  if (compactor_) compactor_->on_start(now);
  scrubber_.on_start(now);
}

void CheckpointActor::on_turn_end(TimePoint now, Effects& out) {
  if (compactor_) compactor_->tick(now, out);
  scrubber_.tick(now, out);
}

void CheckpointActor::handle(const CompactStore&, TimePoint now, Effects&) {
  if (compactor_) compactor_->on_request(now);
}

void CheckpointActor::handle(const ShardIdle&, TimePoint now, Effects&) {
  if (compactor_) compactor_->on_idle(now);
}

void CheckpointActor::handle(const WriteCheckpoint& message, TimePoint, Effects& out) {
  const auto written = store_->write(*message.memtable, message.applied);
  if (compactor_) compactor_->on_written(message.memtable->bytes());
  if (!written) {
    out.log(LogLevel::error, written.error().message);
    return out.send(member_, CheckpointFailed{written.error()});
  }
  out.send(member_, CheckpointWritten{message.applied});
}

void CheckpointActor::handle(const BeginImport& message, TimePoint, Effects& out) {
  const auto begun = store_->begin_import(message.at);
  if (compactor_) compactor_->on_written(0);
  if (!begun) {
    out.log(LogLevel::error, begun.error().message);
    return out.send(member_, ImportFailed{begun.error()});
  }
  out.send(member_, ImportBegun{message.at});
}

void CheckpointActor::handle(const ImportRecords& message, TimePoint, Effects& out) {
  const auto imported = [&]() -> Result<void> {
    const auto records = decode_records(message.records);
    if (!records) return records.error();
    return store_->import(*records, message.next_key, message.at);
  }();
  if (compactor_) compactor_->on_written(0);
  if (!imported) {
    out.log(LogLevel::error, imported.error().message);
    return out.send(member_, ImportFailed{imported.error()});
  }
  out.send(member_, RecordsImported{store_->importing()});
}

}  // namespace dkv
