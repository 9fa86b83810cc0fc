#include "gateway/cli/data/leased_keys.hpp"

#include <numeric>
#include <tuple>
#include <utility>

#include "gateway/cli/data/key_reads.hpp"

namespace dkv::cli {

namespace {

/// That the key is still as it was read. A damaged record has no version, and only a blind put replaces it.
Condition unchanged_since(const OperationResult& read) {
  if (read.code == Errc::ok) return {Condition::Kind::version, read.version};
  return read.code == Errc::not_found ? Condition{Condition::Kind::missing} : Condition{};
}

/// Tries the puts with these indexes once. Returns those whose keys have changed meanwhile.
std::vector<std::size_t> try_unleased_puts(Client& client, const std::vector<Operation>& puts,
                                           const std::vector<std::size_t>& indexes,
                                           std::chrono::milliseconds patience,
                                           std::vector<std::optional<OperationResult>>& results) {
  std::vector<std::string_view> keys(indexes.size());
  for (std::size_t i = 0; i < indexes.size(); ++i) keys[i] = puts[indexes[i]].key;
  std::vector<std::optional<Condition>> conditions(indexes.size());
  const auto take = [&](std::size_t i, OperationResult& found) {
    if (!is_answer(found.code) && found.code != Errc::corrupt) {
      results[indexes[i]] = std::move(found);
    } else if (found.lease().empty()) {
      conditions[i] = unchanged_since(found);
    }
    return Result<void>();
  };
  std::ignore = read_keys(client, keys, patience, take, needs_no_value);
  std::vector<Operation> writes;
  std::vector<std::size_t> written;
  for (std::size_t i = 0; i < indexes.size(); ++i) {
    if (!conditions[i]) continue;
    writes.emplace_back(puts[indexes[i]]).condition = *conditions[i];
    written.push_back(indexes[i]);
  }
  auto answers = client.execute(writes);
  std::vector<std::size_t> changed;
  for (std::size_t i = 0; i < written.size(); ++i) {
    if (answers[i].code == Errc::condition_failed) {
      changed.push_back(written[i]);
    } else {
      results[written[i]] = std::move(answers[i]);
    }
  }
  return changed;
}

}  // namespace

Result<void> drop_leased_items(Client& client, std::vector<rpc::ScanItem>& items,
                               std::chrono::milliseconds patience, KeyGroup& leased) {
  std::vector<rpc::ScanItem*> candidates;
  std::vector<std::string_view> keys;
  for (rpc::ScanItem& item : items) {
    if (item.ttl_ms < kMinLeaseMs || item.ttl_ms > kMaxLeaseMs) continue;  // it would be that of the lease
    candidates.push_back(&item);
    keys.emplace_back(item.key);
  }
  const auto take = [&](std::size_t i, OperationResult& found) -> Result<void> {
    if (!is_answer(found.code)) return key_read_error(keys[i], found);
    rpc::ScanItem& item = *candidates[i];
    if (!found.lease().empty()) leased.add(item.key);
    if (found.code == Errc::not_found || !found.lease().empty()) {
      item.key.clear();
    } else if (found.version != item.version) {
      item = {std::move(item.key), found.version, std::move(found.value), found.ttl_ms,
              found.content_type ? *found.content_type : ""};
    }
    return {};
  };
  auto read = read_keys(client, keys, patience, take, [&](std::size_t i, const OperationResult& found) {
    return found.version != candidates[i]->version;
  });
  std::erase_if(items, [](const rpc::ScanItem& item) { return item.key.empty(); });
  return read;
}

std::optional<rpc::ScanItem> exported_item(const backup::RestoredRecord& record, KeyGroup& leased) {
  if (record.is_leased) {
    leased.add(record.key);
    return std::nullopt;
  }
  return rpc::ScanItem{std::string(record.key), record.version, std::string(record.value), record.ttl_ms,
                       std::string(record.content_type)};
}

std::vector<std::optional<OperationResult>> put_unless_leased(Client& client,
                                                              const std::vector<Operation>& puts,
                                                              std::chrono::milliseconds patience) {
  std::vector<std::optional<OperationResult>> results(puts.size());
  std::vector<std::size_t> left(puts.size());
  std::iota(left.begin(), left.end(), 0);
  for (auto until = std::chrono::steady_clock::time_point::max();
       !left.empty() && std::chrono::steady_clock::now() < until;) {
    const std::size_t tried = left.size();
    left = try_unleased_puts(client, puts, left, patience, results);
    const auto later = std::chrono::steady_clock::now() + patience;
    until = left.size() < tried ? later : std::min(until, later);
  }
  for (const std::size_t index : left) {
    results[index] = OperationResult::failed(
        Errc::unavailable, "the key " + printable(puts[index].key) + " keeps changing: pause its writers");
  }
  return results;
}

}  // namespace dkv::cli
