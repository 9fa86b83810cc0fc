#include "gateway/cli/restore/undo_receipts.hpp"

#include <fstream>

#include "gateway/cli/access/private_file.hpp"
#include "gateway/cli/restore/undo_file.hpp"

namespace dkv::cli {

namespace {

/// Each undo of an undo adds a link. The limit ends a cycle, which only edited receipts can have.
constexpr int kMaxReceiptLinks = 1000;

Path undo_receipt_path(const Path& folder, const std::string& id) { return folder / ("undone-" + id); }

}  // namespace

UndoReceipts::UndoReceipts(const Path& undo_file) : folders_{folder_of(link_target(undo_file))} {
  if (const auto state = default_undo_folder()) folders_.push_back(*state);
}

bool UndoReceipts::is_finished(const std::string& id) const {
  int links = 0;
  for (auto next = redo_id_of(id); next && links < kMaxReceiptLinks; next = redo_id_of(*next)) ++links;
  return links % 2 == 1;
}

std::optional<std::string> UndoReceipts::redo_id_of(const std::string& id) const {
  std::optional<std::string> redo_id;
  auto newest = std::filesystem::file_time_type::min();
  for (const Path& folder : folders_) {
    const Path path = undo_receipt_path(folder, id);
    std::error_code failure;
    const auto time = std::filesystem::last_write_time(path, failure);
    if (failure || time < newest) continue;
    newest = time;
    std::ifstream(path) >> redo_id.emplace();
  }
  return redo_id;
}

Result<void> UndoReceipts::add(const std::string& id, const std::string& redo_id) const {
  Result<void> outcome;
  bool is_stored = false;
  for (const Path& folder : folders_) {
    outcome = create_undo_folders(folder);
    if (outcome) outcome = replace_files({{undo_receipt_path(folder, id), redo_id + '\n'}});
    is_stored = is_stored || outcome.has_value();
  }
  return is_stored ? Result<void>() : outcome;
}

}  // namespace dkv::cli
