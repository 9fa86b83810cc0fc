#include "gateway/cli/data/record_format.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <nlohmann/json.hpp>
#include <string_view>

#include "gateway/cli/data/record_reader.hpp"
#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"
#include "messages/codec/pack.hpp"

namespace dkv::cli {

namespace {

/// How a JSON string writes one byte of UTF-8.
struct JsonSpelling {
  std::array<char, 7> text{};
  std::uint8_t size = 1;
};

/// The JSON library decides what is escaped, and how.
std::array<JsonSpelling, 256> ask_json_spellings() {
  std::array<JsonSpelling, 256> spellings;
  for (std::size_t byte = 0; byte < spellings.size(); ++byte) {
    JsonSpelling& spelling = spellings[byte];
    spelling.text[0] = static_cast<char>(byte);
    if (byte >= 0x80) continue;
    const std::string quoted = nlohmann::json(std::string(1, spelling.text[0])).dump();
    spelling.size = static_cast<std::uint8_t>(quoted.copy(spelling.text.data(), quoted.size() - 2, 1));
  }
  return spellings;
}

/// Copies each spelling whole and advances by its size, so the loop has no branch that depends on the text.
void append_json_text(std::string& out, std::string_view text) {
  constexpr std::size_t kPieceBytes = 1024;
  static const auto spellings = ask_json_spellings();
  std::array<char, kPieceBytes * sizeof(JsonSpelling)> buffer;
  for (std::size_t start = 0; start < text.size(); start += kPieceBytes) {
    char* end = buffer.data();
    for (const char byte : text.substr(start, kPieceBytes)) {
      const JsonSpelling& spelling = spellings[static_cast<unsigned char>(byte)];
      std::memcpy(end, &spelling, sizeof spelling);
      end += spelling.size;
    }
    out.append(buffer.data(), end);
  }
}

}  // namespace

void append_json_bytes(std::string& out, std::string_view name, std::string_view bytes) {
  out.append("\"").append(name);
  if (is_utf8(bytes)) {
    append_json_text(out.append("\":\""), bytes);
  } else {
    out.append("_b64\":\"").append(to_base64(bytes));
  }
  out += '"';
}

void append_json_line(std::string& out, const rpc::ScanItem& item, bool keys_only) {
  append_json_bytes(out += '{', item.is_group() ? "prefix" : "key", item.key);
  if (!item.is_group()) {
    if (!keys_only) append_json_bytes(out += ',', "value", item.value);
    out.append(R"(,"version":")").append(to_string(item.version)).append("\"");
    if (item.ttl_ms != 0) out.append(R"(,"ttl_ms":)").append(std::to_string(item.ttl_ms));
    if (!item.content_type.empty()) append_json_bytes(out += ',', "content_type", item.content_type);
  }
  out += "}\n";
}

void append_export_line(std::string& out, const rpc::ScanItem& item, std::uint64_t ttl_from_ms) {
  append_json_line(out, item, /*keys_only=*/false);
  if (item.ttl_ms != 0) out.insert(out.rfind('}'), R"(,"ttl_from_ms":)" + std::to_string(ttl_from_ms));
}

void append_packed(std::string& out, const rpc::ScanItem& item, std::uint64_t ttl_from_ms) {
  const bool is_timed = item.ttl_ms != 0;
  const bool is_typed = is_timed || !item.content_type.empty();
  Packer packer(out);
  packer.array(kPackedFields + (is_typed ? 1 : 0) + (is_timed ? 1 : 0)).bytes(item.key).bytes(item.value);
  packer.uint(item.version.epoch.value).uint(item.version.seq.value).uint(item.ttl_ms);
  if (is_typed) packer.text(item.content_type);
  if (is_timed) packer.uint(ttl_from_ms);
}

}  // namespace dkv::cli
