#include "gateway/recovery/backup/stub_filler.hpp"

namespace dkv::backup {

std::optional<std::string> StubFiller::fill(const std::vector<RecordView>& records, Position stubs_upto) {
  RecordPacker packer;
  for (RecordView record : records) {
    if (record.version <= stubs_upto) {
      const RecordView* stored = find(record.key);
      if (stored == nullptr || (same_version_ && stored->version != record.version)) return std::nullopt;
      record.value = stored->value;
    }
    packer.add(record);
  }
  return packer.finish();
}

const RecordView* StubFiller::find(std::string_view key) {
  while (earlier_) {
    while (next_ < records_.size() && records_[next_].key < key) ++next_;
    if (next_ < records_.size()) return records_[next_].key == key ? &records_[next_] : nullptr;
    auto chunk = earlier_->next();
    chunk_ = chunk ? std::move(*chunk) : std::string();
    auto decoded = decode_records(chunk_);  // fails at the end too
    if (!decoded) break;
    records_ = std::move(*decoded);
    next_ = 0;
  }
  earlier_.reset();
  return nullptr;
}

}  // namespace dkv::backup
