#include "gateway/common/json/scan_page.hpp"

#include <nlohmann/json.hpp>

#include "gateway/common/json/json.hpp"
#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/json/value_writer.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

/// An item without its key and value, or a page without its items.
constexpr std::size_t kUsualItemBytes = 64;

}  // namespace

void write_items(JsonWriter& json, const std::vector<rpc::ScanItem>& records, bool keys_only,
                 ValueWriter& values, bool with_sizes) {
  json.open_array("items");
  for (const rpc::ScanItem& item : records) {
    json.open_object();
    json.bytes(item.is_group() ? "prefix" : "key", item.key);
    if (!item.is_group()) {
      if (!keys_only) values.write(json, item.value);
      if (const auto size = with_sizes ? parse_counter(item.value) : std::nullopt)
        json.number("size", static_cast<std::uint64_t>(*size));
      json.etag(item.version);
      if (item.ttl_ms != 0) json.number("ttl_ms", item.ttl_ms);
      if (!item.content_type.empty()) json.text("content_type", item.content_type);
    }
    json.close_object();
  }
  json.close_array();
}

std::string page_json(const ScanResult& page, bool keys_only, bool with_sizes) {
  std::size_t expected_bytes = kUsualItemBytes + 2 * page.cursor.size();
  for (const rpc::ScanItem& item : page.items)
    expected_bytes += kUsualItemBytes + item.key.size() + (keys_only ? 0 : item.value.size());
  JsonWriter json(expected_bytes);
  ValueWriter values;
  write_items(json, page.items, keys_only, values, with_sizes);
  if (!page.cursor.empty()) json.plain_text("cursor", to_hex(page.cursor));
  return std::move(json).finish();
}

std::string count_json(const ScanResult& counted) {
  JsonWriter json(kUsualItemBytes);
  json.number("count", counted.count);
  if (!counted.cursor.empty()) json.plain_text("cursor", to_hex(counted.cursor));
  return std::move(json).finish();
}

std::string removed_json(const RemovedKeys& removed, bool has_more_queues) {
  nlohmann::ordered_json json{{"deleted", removed.removed}};
  if (!removed.spared_queues.empty()) json["spared_queues"] = removed.spared_queues;
  if (has_more_queues) json["more_spared_queues"] = true;
  if (!removed.cursor.empty()) json["cursor"] = to_hex(removed.cursor);
  return json_text(json);
}

}  // namespace dkv::http
