// Remembers which undo files are finished. A key that a client deletes after an undo can look as the restore
// has left it, so a second undo would bring it back.
//
// A receipt is a file named undone-ID. An undo file may be read-only or copied, and a container has no
// lasting home. So there is one receipt beside the file, and one in the user's state folder. It holds the id
// of the undo's own undo file, if there is one: finishing that takes the first undo back.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv::cli {

/// An id is a result of undo_file_id().
class UndoReceipts {
 public:
  explicit UndoReceipts(const std::filesystem::path& undo_file);

  /// Whether an undo of this file has finished, and was not taken back.
  bool is_finished(const std::string& id) const;
  /// `redo_id` may be empty. Errors: bad_request if neither folder takes the receipt.
  Result<void> add(const std::string& id, const std::string& redo_id) const;

 private:
  /// The contents of the newest receipt.
  std::optional<std::string> redo_id_of(const std::string& id) const;

  std::vector<std::filesystem::path> folders_;
};

}  // namespace dkv::cli
