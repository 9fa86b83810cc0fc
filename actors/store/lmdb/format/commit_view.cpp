#include "actors/store/lmdb/format/commit_view.hpp"

#include <algorithm>

#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/format/data_file.hpp"
#include "actors/store/lmdb/format/store_format.hpp"

namespace dkv::lmdb {

Result<std::shared_ptr<const CommitView>> CommitView::of(MDB_env* env, const Trees& trees,
                                                         const CommitView* earlier) {
  const std::shared_ptr<CommitView> view(new CommitView(env));
  int code = view->for_reader_.code() != 0 ? view->for_reader_.code() : view->for_writer_.code();
  if (!trees.map.bytes().empty() && code != MDB_PANIC) {
    if (auto mapped = view->map_trees(env, trees.map); !mapped) return mapped.error();
  }
  // This also makes the transactions read the list of databases, which they do only once.
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    for (MDB_txn* txn : {view->for_reader(), view->for_writer()}) {
      if (code == 0) code = mdb_stat(txn, trees.handle(tree), &view->sizes_[static_cast<std::size_t>(tree)]);
    }
  }
  if (code != 0) return failure("cannot start a read transaction", code);
  if (auto read = view->read_compression(trees.meta, earlier); !read) return read.error();
  return std::shared_ptr<const CommitView>(view);
}

Result<void> CommitView::read_compression(MDB_dbi meta, const CommitView* earlier) {
  const auto entry = [&](std::string_view name) {
    MDB_val key = to_val(name);
    MDB_val value{};
    return mdb_get(for_writer(), meta, &key, &value) == 0 ? to_view(value) : std::string_view();
  };
  const std::string_view stored = entry(kDictionaryEntry);
  const DictionaryPtr known = earlier != nullptr ? earlier->dictionary_ : nullptr;
  saved_bytes_ = decode_saved(entry(kSavedEntry)).value_or(0);
  if (stored.empty() && !known && saved_bytes_ == 0) return {};
  if (const auto bytes = decode_dictionary(stored))
    dictionary_ = known && known->bytes() == *bytes ? known : Dictionary::load(*bytes);
  if (dictionary_) return {};
  return Error{Errc::corrupt, "store: data.mdb: the compression dictionary is damaged"};
}

Result<void> CommitView::map_trees(MDB_env* env, const Map& map) {
  mdb_filehandle_t descriptor = -1;
  mdb_env_get_fd(env, &descriptor);
  const DataFile file(descriptor);
  StoreOutline outline(file);
  if (auto sound = outline.result(); !sound) return sound;
  if (for_reader() != nullptr &&
      (outline.is_blank() || outline.pages().transaction() != mdb_txn_id(for_reader())))
    outline.add_problem(std::nullopt, "the meta page of the last commit is lost");
  transaction_ = outline.pages().transaction();
  free_digest_ = outline.pages().free_digest();
  foreign_pages_ = outline.pages().claimed();
  cost_bytes_ = outline.pages().bytes_read() + foreign_pages_.size() / 8;
  const std::size_t page_bytes = outline.pages().page_bytes();
  const std::uint64_t pages = std::min<std::uint64_t>(foreign_pages_.size(), outline.pages().last_page() + 1);
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    const LmdbPages::Tree& described = tree == Tree::records ? outline.records() : outline.expiry();
    const bool is_sound =
        described.root == lmdb_layout::kNoPage
            ? described.depth == 0
            : described.root < pages && described.depth > 0 && described.depth <= lmdb_layout::kMaxDepth;
    if (!is_sound) outline.add_problem(described.described_at, "the root of a database is damaged");
    mapped_[static_cast<std::size_t>(tree)] =
        MappedTree{.file = {map.bytes().data(), std::min(map.bytes().size(), pages * page_bytes)},
                   .page_bytes = page_bytes,
                   .root = static_cast<std::uint32_t>(described.root),
                   .depth = described.depth,
                   .has_records = tree == Tree::records,
                   .foreign_pages = &foreign_pages_};
  }
  return outline.result();
}

}  // namespace dkv::lmdb
