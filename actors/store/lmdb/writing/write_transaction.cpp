#include "actors/store/lmdb/writing/write_transaction.hpp"

namespace dkv::lmdb {

WriteTransaction::WriteTransaction(Environment& env)
    : env_(env), committed_(env.latest()), txn_(env.get(), 0) {}

WriteGuard* WriteTransaction::guard_of(Tree tree) {
  const MappedTree* mapped = committed_->mapped(tree);
  if (mapped == nullptr) return nullptr;
  std::optional<WriteGuard>& guard = guards_.at(static_cast<std::size_t>(tree));
  return guard ? &*guard : &guard.emplace(*mapped);
}

std::size_t WriteTransaction::changed_pages() const {
  std::size_t pages = 0;
  for (const std::optional<WriteGuard>& guard : guards_) pages += guard ? guard->changed_pages() : 0;
  return pages;
}

int WriteTransaction::note_damage(const WriteGuard& guard) {
  damage_ = guard.error();
  return MDB_CORRUPTED;
}

int WriteTransaction::put_meta(std::string_view name, std::string_view bytes) {
  MDB_val key = to_val(name);
  MDB_val value = to_val(bytes);
  return mdb_put(txn_.get(), env_.trees().meta, &key, &value, 0);
}

int WriteTransaction::drop(Tree tree) {
  if (tree == Tree::records) saved_bytes_ = 0;
  WriteGuard* guard = guard_of(tree);
  if (guard != nullptr && !guard->before_drop(committed_->sizes(tree).ms_overflow_pages != 0))
    return note_damage(*guard);
  return mdb_drop(txn_.get(), env_.trees().handle(tree), 0);
}

Error WriteTransaction::failure(const std::string& what, int code) {
  return damage_ ? *damage_ : env_.write_failure(what, code);
}

Result<void> WriteTransaction::commit(const std::function<void()>& on_durable) {
  int code =
      saved_bytes_ == committed_->saved_bytes() ? 0 : put_meta(kSavedEntry, encode_saved(saved_bytes_));
  if (code == 0) code = txn_.commit();
  if (code != 0) return failure("cannot commit", code);
  if (on_durable) on_durable();
  return env_.refresh();
}

WriteCursor::WriteCursor(WriteTransaction& txn, Tree tree)
    : txn_(txn), cursor_(txn.get(), txn.env_.trees().handle(tree)), guard_(txn.guard_of(tree)) {
  if (guard_ != nullptr) path_ = guard_->new_path();
}

int WriteCursor::get(std::string_view key, MDB_val& value) {
  if (guard_ != nullptr && !guard_->before_get(*path_, key)) return txn_.note_damage(*guard_);
  MDB_val name = to_val(key);
  return mdb_cursor_get(cursor_.get(), &name, &value, MDB_SET_KEY);
}

int WriteCursor::put(std::string_view key, MDB_val& value, unsigned flags) {
  if (guard_ != nullptr && !guard_->before_put(*path_, key, value.mv_size)) return txn_.note_damage(*guard_);
  MDB_val name = to_val(key);
  return mdb_cursor_put(cursor_.get(), &name, &value, flags);
}

int WriteCursor::erase(std::string_view key) {
  if (guard_ != nullptr && !guard_->before_erase(*path_, key)) return txn_.note_damage(*guard_);
  MDB_val name = to_val(key);
  const int code = mdb_cursor_get(cursor_.get(), &name, nullptr, MDB_SET);
  return code == 0 ? mdb_cursor_del(cursor_.get(), 0) : code;
}

int WriteCursor::move(std::string_view& key, MDB_cursor_op operation) {
  if (guard_ != nullptr && !guard_->before_step(*path_, key)) return txn_.note_damage(*guard_);
  MDB_val name = to_val(key);
  const int code = mdb_cursor_get(cursor_.get(), &name, nullptr, operation);
  if (code == 0) key = to_view(name);
  return code;
}

int WriteCursor::seek(std::string_view& key) { return move(key, MDB_SET_RANGE); }

int WriteCursor::next(std::string_view& key) { return move(key, MDB_NEXT); }

}  // namespace dkv::lmdb
