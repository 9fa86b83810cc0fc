#include "gateway/common/json/prefix_usage.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/json/cluster_json.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

PrefixUsage::PrefixUsage(UsageQuery query) : query_(std::move(query)), total_{query_.prefix} {
  if (query_.delimiters.empty()) query_.delimiters = {"/"};
  scan_.prefix = query_.prefix;
  scan_.keys_only = scan_.with_sizes = true;
  scan_.limit = kMaxScanItems;
}

//   cursor = hex([scan_cursor:bin, keys, bytes, entry_count, deepest_prefix:bin, [[length, keys, bytes]*]])
std::string PrefixUsage::cursor() const {
  std::string bytes;
  Packer out(bytes);
  out.array(6).bytes(scan_.cursor).uint(total_.keys).uint(total_.bytes).uint(entry_count_);
  out.bytes(open_.empty() ? "" : open_.back().name).array(open_.size());
  for (const UsageEntry& entry : open_)
    out.array(3).uint(entry.name.size()).uint(entry.keys).uint(entry.bytes);
  return to_hex(bytes);
}

Result<void> PrefixUsage::resume(std::string_view cursor) {
  const std::string bytes = from_hex(cursor);
  Unpacker in;
  in.parse(bytes, 7 + 4 * kMaxUsageDepth);
  in.array(6);
  scan_.cursor = in.bytes(kMaxKeyBytes + 1);
  total_.keys = in.uint();
  total_.bytes = in.uint();
  entry_count_ = in.uint();
  const std::string deepest(in.bytes(kMaxKeyBytes));
  for (std::size_t levels = in.array(); levels > 0 && in.ok(); --levels) {
    in.array(3);
    open_.push_back({deepest.substr(0, in.uint(deepest.size())), false, in.uint(), in.uint()});
  }
  if (in.done() && scan_.cursor.starts_with(query_.prefix) && open_.size() <= query_.depth) return {};
  return Error{Errc::bad_request, "the parameter 'cursor' is invalid; use the cursor of the previous answer"};
}

Result<void> PrefixUsage::add(const ScanResult& page) {
  for (const rpc::ScanItem& item : page.items) {
    const auto size = parse_counter(item.value);
    if (!size) return Error{Errc::internal, "a node has answered a scan without sizes"};
    add_key(item.key, item.key.size() + static_cast<std::uint64_t>(*size));
  }
  scan_.cursor = page.cursor;
  is_complete_ = page.cursor.empty();
  while (is_complete_ && !open_.empty()) finish_deepest();
  return {};
}

void PrefixUsage::add_key(const std::string& key, std::uint64_t bytes) {
  while (!open_.empty() && !key.starts_with(open_.back().name)) finish_deepest();
  while (open_.size() < query_.depth) {
    const std::size_t from = (open_.empty() ? total_ : open_.back()).name.size();
    const std::size_t end = level_end(key, from);
    if (end == std::string::npos) {
      // A key such as "a/" has its row already.
      if (open_.empty() || key.size() > from) finish({key, true, 1, bytes});
      break;
    }
    open_.push_back({key.substr(0, end)});
  }
  const auto count = [bytes](UsageEntry& entry) {
    ++entry.keys;
    entry.bytes += bytes;
  };
  count(total_);
  std::ranges::for_each(open_, count);
}

std::size_t PrefixUsage::level_end(const std::string& key, std::size_t from) const {
  std::size_t end = std::string::npos;
  for (const std::string& delimiter : query_.delimiters) {
    if (const std::size_t at = key.find(delimiter, from); at != std::string::npos)
      end = std::min(end, at + delimiter.size());
  }
  return end;
}

void PrefixUsage::finish(UsageEntry entry) {
  ++entry_count_;
  finished_.push_back(std::move(entry));
  if (finished_.size() >= 2 * query_.limit) largest();
}

void PrefixUsage::finish_deepest() {
  finish(std::move(open_.back()));
  open_.pop_back();
}

const std::vector<UsageEntry>& PrefixUsage::largest() {
  const auto size = query_.sorts_by_keys ? &UsageEntry::keys : &UsageEntry::bytes;
  std::sort(finished_.begin(), finished_.end(), [size](const UsageEntry& a, const UsageEntry& b) {
    return a.*size != b.*size ? a.*size > b.*size : a.name < b.name;
  });
  if (finished_.size() > query_.limit) finished_.resize(query_.limit);
  return finished_;
}

std::vector<Quota> quotas_touching(const std::vector<QuotaStatus>& quotas, std::string_view prefix) {
  std::vector<Quota> touching;
  for (const QuotaStatus& quota : quotas) {
    if (quota.prefix.starts_with(prefix) || prefix.starts_with(quota.prefix))
      touching.push_back({quota.prefix, quota.max_bytes, quota.evicts});
  }
  return touching;
}

nlohmann::ordered_json usage_json(PrefixUsage& usage, const std::vector<Quota>& quotas) {
  const auto entry_json = [](const UsageEntry& entry) {
    nlohmann::ordered_json json;
    set_bytes(json, entry.is_key ? "key" : "prefix", entry.name);
    json["keys"] = entry.keys;
    json["bytes"] = entry.bytes;
    return json;
  };
  nlohmann::ordered_json json = entry_json(usage.total());
  json["complete"] = usage.is_complete();
  if (!usage.is_complete()) json["cursor"] = usage.cursor();
  json["entry_count"] = usage.entry_count();
  for (const char* list : {"entries", "quotas"}) json[list] = nlohmann::ordered_json::array();
  for (const UsageEntry& entry : usage.largest()) json["entries"].push_back(entry_json(entry));
  for (const Quota& quota : quotas) json["quotas"].push_back(quota_json(quota));
  return json;
}

}  // namespace dkv::http
