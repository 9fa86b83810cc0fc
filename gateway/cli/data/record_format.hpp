// Records as `export` and `scan --json` write them. Each function appends one record to a buffer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/rpc.hpp"

namespace dkv::cli {

/// The field that set_bytes() would add.
void append_json_bytes(std::string& out, std::string_view name, std::string_view bytes);

/// A line with the bytes that nlohmann::json would write, without building a document.
void append_json_line(std::string& out, const rpc::ScanItem& item, bool keys_only);

/// The same with the value. A TTL comes with `ttl_from_ms`, the Unix time at which the item had it left.
void append_export_line(std::string& out, const rpc::ScanItem& item, std::uint64_t ttl_from_ms);

/// See kPackedFields.
void append_packed(std::string& out, const rpc::ScanItem& item, std::uint64_t ttl_from_ms);

}  // namespace dkv::cli
