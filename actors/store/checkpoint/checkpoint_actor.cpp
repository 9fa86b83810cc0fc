#include "actors/store/checkpoint/checkpoint_actor.hpp"

#include <utility>

namespace dkv {

namespace {
// How soon an idle store notices that other shards need its free pages.
constexpr Duration kPageReleaseInterval = 1s;
}  // namespace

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

void CheckpointActor::return_space(TimePoint now, Effects& out) {
  const auto released = store_->space()->release_free_pages();
  const auto has_more = released ? store_->space()->repack() : released.error();
  releases_at_ = has_more && *has_more ? now : now + kPageReleaseInterval;
  if (has_more) return;
  out.log(LogLevel::error, has_more.error().message);
  if (has_more.error().code == Errc::corrupt) out.send(member_, StoreDamaged{has_more.error()});
}

void CheckpointActor::on_turn_end(TimePoint now, Effects& out) {
  if (compactor_ && now >= releases_at_) return_space(now, out);
  if (compactor_) compactor_->tick(now, out);
  scrubber_.tick(now, out);
}

void CheckpointActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  const Message& message = envelope.message;
  if (const auto* write = std::get_if<WriteCheckpoint>(&message)) {
    const auto written = store_->write(*write->memtable, write->applied);
    if (finish_write<CheckpointFailed>(written, write->memtable->bytes(), out))
      out.send(member_, CheckpointWritten{write->applied});
  } else if (const auto* begin = std::get_if<BeginImport>(&message)) {
    if (finish_write<ImportFailed>(store_->begin_import(begin->at), 0, out))
      out.send(member_, ImportBegun{begin->at});
  } else if (const auto* chunk = std::get_if<ImportRecords>(&message)) {
    const auto records = decode_records(chunk->records);
    const auto imported = records ? store_->import(*records, chunk->next_key, chunk->at) : records.error();
    if (finish_write<ImportFailed>(imported, 0, out)) out.send(member_, RecordsImported{store_->importing()});
  } else if (const auto* scrub = std::get_if<ScrubStore>(&message)) {
    scrubber_.on_request(scrub->token);
  } else if (const auto* asked = std::get_if<CompactStore>(&message); asked != nullptr && compactor_) {
    asked->only_estimates ? compactor_->estimate(out) : compactor_->on_request(now);
  } else if (compactor_ && std::holds_alternative<ShardIdle>(message)) {
    compactor_->on_idle(now);
  }
}

template <class Failed>
bool CheckpointActor::finish_write(const Result<void>& written, std::size_t bytes, Effects& out) {
  if (compactor_) compactor_->on_written(bytes);
  if (written) return true;
  out.log(LogLevel::error, written.error().message);
  out.send(member_, Failed{written.error()});
  return false;
}

}  // namespace dkv
