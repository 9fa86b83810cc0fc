// A temporary file for the body of a slow transfer, so that others can have its memory. It has no name, so
// nothing remains of it after a crash. Its calls may wait for the disk.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "actors/runtime/descriptor.hpp"
#include "gateway/server/http/limits/spool_folder.hpp"

namespace dkv::http {

class Spool {
 public:
  /// See SpoolFolder::create().
  Spool(SpoolFolder& folder, SpoolFolder::Claims::iterator claim, Descriptor file)
      : folder_(folder), claim_(claim), file_(std::move(file)) {}
  ~Spool() { folder_.remove(claim_); }
  Spool(const Spool&) = delete;
  Spool& operator=(const Spool&) = delete;

  /// Adds all of `bytes`, or none and returns false.
  bool append(std::string_view bytes);
  /// An upload has arrived whole. Its spool gives back the space that it did not need, and is safe from now
  /// on.
  void end_upload() { folder_.settle(*claim_, size_); }
  /// Adds at most `max_bytes` from `offset` on to `text`. Returns false if they are lost.
  bool read(std::size_t offset, std::size_t max_bytes, std::string& text) const;
  std::size_t size() const { return size_; }
  /// Another sender has its space now, so its transfer must end.
  bool is_revoked() const { return claim_->is_revoked; }

 private:
  SpoolFolder& folder_;
  const SpoolFolder::Claims::iterator claim_;
  Descriptor file_;
  std::size_t size_ = 0;
};

}  // namespace dkv::http
