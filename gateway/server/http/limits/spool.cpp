#include "gateway/server/http/limits/spool.hpp"

#include <algorithm>
#include <unistd.h>

namespace dkv::http {

bool Spool::append(std::string_view bytes) {
  std::size_t end = size_;
  while (!bytes.empty()) {
    const ssize_t written = ::pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(end));
    if (written <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
    end += static_cast<std::size_t>(written);
  }
  size_ = end;
  return true;
}

bool Spool::read(std::size_t offset, std::size_t max_bytes, std::string& text) const {
  std::size_t filled = text.size();
  text.resize(filled + std::min(max_bytes, size_ - offset));
  while (filled < text.size()) {
    const ssize_t count =
        ::pread(file_.get(), &text[filled], text.size() - filled, static_cast<off_t>(offset));
    if (count <= 0) return false;
    filled += static_cast<std::size_t>(count);
    offset += static_cast<std::size_t>(count);
  }
  return true;
}

}  // namespace dkv::http
