#include "gateway/cli/restore/rollback_plan.hpp"

#include <algorithm>
#include <utility>

#include "gateway/cli/data/key_reads.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/text/file_lock_keys.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr std::size_t kRollbackBatchKeys = 1000;
constexpr std::chrono::milliseconds kRollbackRetry{100};

Operation delete_of_version(std::string_view key, Position version) {
  Operation remove;
  remove.code = OpCode::remove;
  remove.key = key;
  remove.condition = {Condition::Kind::version, version};
  return remove;
}

}  // namespace

Result<void> RollbackPlan::open() {
  for (auto* map : {&backed_up_, &extra_}) {
    DKV_TRY(*map, make_lmdb_scratch(job_.settings.scratch_folder));
  }
  return {};
}

Result<void> RollbackPlan::add_key(std::string_view key) { return backed_up_->put(key, ""); }

Result<void> RollbackPlan::add_put(const Operation& put, WritePass pass) {
  return backed_up_->put(put.key, static_cast<char>(pass) + to_string(put.condition.version));
}

Result<KeyGroup> RollbackPlan::find_extra_keys(const Topology& target, KeyGroup& leased, KeyGroup& file_locks,
                                               QueueKeys& queues) {
  const RestoreSettings& settings = job_.settings;
  ScanOptions range;
  range.prefix = *settings.prefix;
  range.start = settings.after;
  range.end = settings.before;
  range.keys_only = true;
  range.limit = kMaxScanItems;
  ProgressMeter meter("Looking for extra keys", ProgressMeter::Unit::records);
  KeyGroup extra;
  do {
    DKV_TRY(auto page, scan(range));
    range.cursor = page.cursor;
    meter.add(page.items.size());
    std::vector<rpc::ScanItem> items;
    for (rpc::ScanItem& item : page.items) {
      DKV_TRY(const auto known, backed_up_->get(item.key));
      if (known || item.key == kRestoreMarkerKey || !settings.selects(target, item.key)) continue;
      if (!settings.spares_queue_of(item.key)) {
        items.push_back(std::move(item));
      } else if (settings.is_exact) {
        queues.add(item.key);
      }
    }
    if (auto read = drop_leased_items(job_.client, items, job_.patience, leased); !read) return read.error();
    if (auto read = inspect_extra_keys(items, file_locks); !read) return read.error();
    for (const rpc::ScanItem& item : items) {
      extra.add(item.key);
      if (auto stored = extra_->put(item.key, to_string(item.version)); !stored) return stored.error();
    }
  } while (!range.cursor.empty());
  return extra;
}

/// Reads what is needed to recognize a lock record, or to count the space and size the undo file.
Result<void> RollbackPlan::inspect_extra_keys(std::vector<rpc::ScanItem>& items, KeyGroup& file_locks) {
  const bool will_delete = job_.settings.is_exact;
  std::vector<rpc::ScanItem> unread;
  for (rpc::ScanItem& item : std::exchange(items, {})) {
    const bool needs_read = will_delete || is_file_lock_key(item.key) || may_be_file_lock_link(item.key);
    (needs_read ? unread : items).push_back(std::move(item));
  }
  std::vector<std::string_view> keys(unread.size());
  std::ranges::transform(unread, keys.begin(), &rpc::ScanItem::key);
  const auto take = [&](std::size_t i, OperationResult& found) -> Result<void> {
    if (!is_answer(found.code) && found.code != Errc::corrupt) return key_read_error(keys[i], found);
    rate_.wait(found.value.size());
    if (is_file_lock_record(keys[i], found.value)) {
      file_locks.add(keys[i]);
    } else if (found.code != Errc::not_found) {
      if (will_delete) {
        space_.remove(keys[i], found);
        undo_.expect(delete_of_version(keys[i], unread[i].version), std::move(found));
      }
      items.push_back(unread[i]);
    }
    return {};
  };
  return read_keys(job_.client, keys, job_.patience, take, needs_no_value);
}

/// Only a rollback waits for a shard. Any other restore can do without the scan.
Result<ScanResult> RollbackPlan::scan(const ScanOptions& range) const {
  const Wait wait(Wait::kSilent, job_.patience);
  while (true) {
    auto page = job_.client.scan(range);
    if (page || !job_.settings.is_exact || !passes_with_time(page.error().code) ||
        !wait.try_pause(kRollbackRetry))
      return page;
  }
}

Result<std::uint64_t> RollbackPlan::delete_extra_keys(KeyGroup& kept) {
  ProgressMeter meter("Deleting", ProgressMeter::Unit::records);
  const std::uint64_t kept_before = kept.count;
  std::vector<Operation> removes;
  auto done = extra_->for_each([&](std::string_view key, std::string_view version) {
    removes.push_back(delete_of_version(key, parse_position(version).value()));
    meter.add(1);
    rate_.wait(key.size());
    return removes.size() < kRollbackBatchKeys ? Result<void>()
                                               : delete_batch(std::exchange(removes, {}), kept);
  });
  if (done) done = delete_batch(std::move(removes), kept);
  if (!done) return done.error();
  return meter.done() - (kept.count - kept_before);
}

/// A record with another version need not be saved, because its delete will fail.
Result<void> RollbackPlan::save_batch(const std::vector<Operation>& removes) {
  if (!undo_.is_prepared()) return {};
  std::vector<std::string_view> keys(removes.size());
  std::ranges::transform(removes, keys.begin(), &Operation::key);
  const auto save = [&](std::size_t i, OperationResult& found) -> Result<void> {
    if (found.code == Errc::corrupt) {
      warn(printable(keys[i]) + " is damaged, and cannot be saved to the undo file");
      return {};
    }
    if (!is_answer(found.code)) return key_read_error(keys[i], found);
    if (found.code != Errc::ok || found.version != removes[i].condition.version) return {};
    rate_.wait(found.value.size());
    return undo_.add(removes[i], std::move(found));
  };
  const auto saved = read_keys(job_.client, keys, job_.patience, save);
  return saved ? undo_.sync() : saved;
}

/// A condition also fails if the key has expired, or an earlier attempt has deleted it. A read tells.
Result<void> RollbackPlan::delete_batch(std::vector<Operation> removes, KeyGroup& kept) {
  if (auto saved = save_batch(removes); !saved) return saved;
  std::vector<std::string_view> refused;
  for (const Wait wait(Wait::kSilent, job_.patience); !removes.empty();) {
    const std::vector<Operation> sent = std::exchange(removes, {});
    const auto results = job_.client.execute(sent);
    for (std::size_t i = 0; i < sent.size(); ++i) {
      const Errc code = results[i].code;
      if (is_answer(code)) continue;
      if (code == Errc::condition_failed) {
        refused.push_back(sent[i].key);
      } else if (passes_with_time(code) && wait.has_time()) {
        removes.push_back(sent[i]);
      } else {
        return Error{code, "cannot delete " + printable(sent[i].key) + ": " + results[i].message};
      }
    }
    if (!removes.empty()) wait.pause(kRollbackRetry);
  }
  return read_keys(job_.client, refused, job_.patience, [&](std::size_t i, OperationResult& found) {
    if (found.code == Errc::ok) kept.add(refused[i]);
    return is_answer(found.code) ? Result<void>() : key_read_error(refused[i], found);
  });
}

Result<bool> RollbackPlan::has_put(const Operation& put) {
  DKV_TRY(const auto planned, backed_up_->get(put.key));
  const std::string_view entry = planned.value_or("");
  return !entry.empty() && entry.substr(1) == to_string(put.condition.version);
}

Result<WritePass> RollbackPlan::pass_of(std::string_view key) {
  DKV_TRY(const auto planned, backed_up_->get(key));
  const std::string_view entry = planned.value_or("");
  return entry.empty() ? WritePass::others : static_cast<WritePass>(entry.front());
}

}  // namespace dkv::cli
