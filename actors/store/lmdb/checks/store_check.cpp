#include "actors/store/lmdb/checks/store_check.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>
#include <xxhash.h>

#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "actors/store/lmdb/format/foreign_format.hpp"
#include "actors/store/lmdb/format/store_format.hpp"

namespace dkv {

namespace {

constexpr const char* kFile = "data.mdb";

/// A sum over what is the same in "records" and in "expiry", in whatever order.
using Digest = std::uint64_t;
Digest digest_of(std::string_view expiry) { return XXH3_64bits(expiry.data(), expiry.size()); }

void check_record(std::string_view key, const LmdbPages::Value& value, const lmdb::Dictionary* dictionary,
                  Digest& expiries, StoreSurvey& survey) {
  std::string buffer;
  const auto record = decode_record(key, value.bytes, dictionary, buffer);
  if (!record) return survey.problems.add({kFile, value.offset, record.error().message});
  if (record->expires_ms != 0) expiries += digest_of(encode_expiry(record->expires_ms, key));
  ++survey.records;
  survey.bytes += key.size() + record->value.size();
}

/// An entry of "meta", and where it stands.
struct Entry {
  std::string bytes;
  std::uint64_t offset = 0;
};
using Entries = std::map<std::string, Entry, std::less<>>;

std::optional<ShardId> decode_shard(const std::string& text) {
  std::uint32_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stopped, failure] = std::from_chars(text.data(), end, number);
  if (failure != std::errc{} || stopped != end) return std::nullopt;
  return ShardId{number};
}

/// What the store says of itself.
void read_description(const Entries& entries, StoreSurvey& survey) {
  const auto refuse = [&](const Entry& entry, const std::string& what) {
    survey.problems.add({kFile, entry.offset, what});
  };
  const auto format = entries.find("format");
  if (format == entries.end()) {
    return survey.problems.add({kFile, std::nullopt, "the store's format version is missing"});
  }
  survey.format = format->second.bytes;
  if (survey.format != kStoreFormat) {
    return refuse(format->second, "the store's format is '" + survey.format + "', but this release reads '" +
                                      std::string(kStoreFormat) +
                                      "': it is damaged, or another release wrote it");
  }
  for (const auto& [name, entry] : entries) {
    if (name == "shard") {
      survey.shard = decode_shard(entry.bytes);
      if (!survey.shard) refuse(entry, "the shard number is damaged");
    } else if (name == "applied") {
      survey.applied = decode_position(entry.bytes);
      if (!survey.applied) refuse(entry, "the checkpoint position is damaged");
    } else if (name == "reached") {
      survey.reached = decode_position(entry.bytes);
      if (!survey.reached) refuse(entry, "the position of an unfinished checkpoint is damaged");
    } else if (name == "import") {
      survey.import = decode_import(entry.bytes);
      if (!survey.import) refuse(entry, "the snapshot progress is damaged");
    } else if (name == kDictionaryEntry) {
      survey.dictionary = decode_dictionary(entry.bytes).value_or("");
      if (survey.dictionary.empty()) refuse(entry, "the compression dictionary is damaged");
    } else if (name == kSavedEntry) {
      if (!decode_saved(entry.bytes)) refuse(entry, "the count of bytes that compression saves is damaged");
    } else if (name != "format") {
      refuse(entry, "the store's metadata has an unknown entry");
    }
  }
}

StoreSurvey check_file(const File& file, Disk& folder, const CheckProgress& progress) {
  StoreOutline outline(file, progress);
  StoreSurvey& survey = outline.survey();
  const lmdb::DictionaryPtr dictionary = !survey.dictionary.empty()
                                             ? lmdb::Dictionary::load(survey.dictionary)
                                         : survey.problems.count != 0 ? lmdb::read_dictionary_file(folder)
                                                                      : nullptr;
  Digest of_records = 0;
  Digest of_expiry = 0;
  outline.pages().walk(outline.expiry(), kExpiryTreeName,
                       [&](std::string_view key, const LmdbPages::Value&) { of_expiry += digest_of(key); });
  outline.pages().walk(outline.records(), kRecordsTreeName,
                       [&](std::string_view key, const LmdbPages::Value& value) {
                         check_record(key, value, dictionary.get(), of_records, survey);
                       });
  if (survey.problems.count == 0 && of_records != of_expiry) {
    outline.add_problem(std::nullopt,
                        "the expiry index does not match the records: some may not be deleted on time");
  }
  // Where nothing is damaged and it does not say, there has been no checkpoint.
  if (survey.problems.count == 0 && !survey.applied) survey.applied = Position{};
  return std::move(survey);
}

}  // namespace

StoreOutline::StoreOutline(const File& file, CheckProgress progress)
    : progress_(std::move(progress)), pages_(file, kFile, survey_.problems, progress_) {
  survey_.exists = true;
  survey_.file_bytes = file.size();
  if (!pages_.open()) return;
  std::map<std::string, LmdbPages::Tree, std::less<>> trees;
  pages_.walk_names([&](std::string_view key, const LmdbPages::Value& value) {
    if (key != "records" && key != "expiry" && key != "meta")
      return add_problem(value.offset, "the list of databases has an unknown entry");
    if (const auto tree = pages_.tree_in(value)) trees.emplace(key, *tree);
  });
  is_blank_ = survey_.problems.count == 0 && trees.empty();
  for (const char* name : {"records", "meta"}) {
    if (is_blank_ || survey_.problems.count > 0 || trees.contains(name)) continue;
    add_problem(std::nullopt, std::string("the database '") + name + "' is missing");
  }
  records_ = trees["records"];
  expiry_ = trees["expiry"];
  if (!trees.contains("meta")) return;
  Entries entries;
  pages_.walk(trees["meta"], "the database 'meta'", [&](std::string_view key, const LmdbPages::Value& value) {
    entries[std::string(key)] = {std::string(value.bytes), value.offset};
  });
  read_description(entries, survey_);
}

void StoreOutline::add_problem(std::optional<std::uint64_t> offset, std::string what) {
  survey_.problems.add({kFile, offset, std::move(what)});
}

Result<void> StoreOutline::result() const {
  if (survey_.problems.count == 0) return {};
  const Problem& first = survey_.problems.first.front();
  const std::string place = first.offset ? " at offset " + std::to_string(*first.offset) : "";
  return Error{Errc::corrupt, "store: " + first.file + place + ": " + first.what};
}

Result<StoreSurvey> check_store(Disk& folder, const CheckProgress& progress) {
  StoreSurvey survey;
  const auto names = folder.list();
  if (!names) return names.error();
  const bool is_there = std::find(names->begin(), names->end(), kFile) != names->end();
  survey.applied = Position{};
  if (!is_there) return survey;
  const auto file = folder.open(kFile, false);
  if (!file) return file.error();
  if (auto known = refuse_foreign_format(**file); !known) return known.error();
  // LMDB makes an empty file first.
  return (*file)->size() == 0 ? survey : check_file(**file, folder, progress);
}

}  // namespace dkv
