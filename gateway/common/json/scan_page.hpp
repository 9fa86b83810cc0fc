// The JSON of the answers to scans, counts and range deletes. gateway/docs/http.md has the format.
#pragma once

#include <string>
#include <vector>

#include "messages/scan.hpp"

namespace dkv::http {

class JsonWriter;
class ValueWriter;

/// "items":[{"key":…,"value":…,"etag":…},{"prefix":…},…]
void write_items(JsonWriter& json, const std::vector<rpc::ScanItem>& records, bool keys_only,
                 ValueWriter& values, bool with_sizes = false);
/// {"items":[…],"cursor":…}
std::string page_json(const ScanResult& page, bool keys_only, bool with_sizes = false);
/// {"count":…,"cursor":…}
std::string count_json(const ScanResult& counted);
/// {"deleted":…,"spared_queues":[…],"more_spared_queues":true,"cursor":…}
std::string removed_json(const RemovedKeys& removed, bool has_more_queues = false);

}  // namespace dkv::http
