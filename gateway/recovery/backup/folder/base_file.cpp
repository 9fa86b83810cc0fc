#include "gateway/recovery/backup/folder/base_file.hpp"

#include <msgpack/null_visitor.hpp>
#include <msgpack/parse.hpp>
#include <msgpack/unpack.hpp>
#include <utility>
#include <vector>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv::backup {

namespace {

class BaseFileReader final : public BaseReader {
 public:
  BaseFileReader(BlockReader file, std::uint64_t offset) : file_(std::move(file)), offset_(offset) {}

  Result<std::string> next() override {
    if (offset_ == file_.end()) return std::string();
    const auto block = file_.block_at(offset_);
    if (!block) return block.error();
    offset_ = block->end();
    return file_.read(*block);
  }

 private:
  BlockReader file_;
  std::uint64_t offset_;
};

/// The offset of the first chunk that may hold `key` or a later one, by binary search.
Result<std::uint64_t> seek_chunk(const BlockReader& file, std::string_view key) {
  std::vector<BlockReader::Block> blocks;
  const auto listed = file.for_each([&](const BlockReader::Block& block) -> Result<void> {
    blocks.push_back(block);
    return {};
  });
  if (!listed) return listed.error();
  std::size_t low = 0;
  for (std::size_t high = blocks.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    const auto chunk = file.read(blocks[middle]);
    if (!chunk) return chunk.error();
    const auto records = decode_records(*chunk);
    if (!records) return file.damage(records.error().message);
    if (!records->empty() && records->back().key < key) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low == blocks.size() ? file.end() : blocks[low].offset;
}

struct ArraySizeVisitor : msgpack::null_visitor {
  bool start_array(std::uint32_t elements) {
    size = elements;
    return false;  // stops the parser
  }
  std::uint64_t size = 0;
};

}  // namespace

Result<std::unique_ptr<BaseReader>> open_base_file(const std::filesystem::path& folder,
                                                   const std::string& name, std::string_view from_key) {
  auto file = BlockReader::open(folder, name);
  if (!file) return file.error();
  const auto offset = from_key.empty() ? Result<std::uint64_t>(0) : seek_chunk(*file, from_key);
  if (!offset) return offset.error();
  return std::unique_ptr<BaseReader>(std::make_unique<BaseFileReader>(std::move(*file), *offset));
}

std::uint64_t records_in_chunk(std::string_view chunk) {
  ArraySizeVisitor visitor;
  std::size_t offset = sizeof(std::uint64_t);  // after the checksum
  if (chunk.size() > offset) msgpack::parse(chunk.data(), chunk.size(), offset, visitor);
  return visitor.size;
}

std::uint64_t reserved_records_in_base(const std::filesystem::path& folder, const std::string& name) {
  const auto base = open_base_file(folder, name, kReservedPrefix);
  if (!base) return 0;
  std::uint64_t count = 0;
  for (auto chunk = (*base)->next(); chunk && !chunk->empty(); chunk = (*base)->next()) {
    const auto records = decode_records(*chunk);
    if (!records) break;
    for (const RecordView& record : *records) count += is_reserved(record.key) ? 1U : 0U;
  }
  return count;
}

}  // namespace dkv::backup
