// Reads an open data.mdb with system calls. Unlike the map, they report an unreadable page as an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/disk.hpp"

namespace dkv::lmdb {

class DataFile final : public File {
 public:
  /// `descriptor` must outlive it, and may have O_DIRECT.
  explicit DataFile(int descriptor);

  std::uint64_t size() const override { return size_; }
  Result<std::string> read(std::uint64_t offset, std::size_t count) const override;
  /// Only LMDB writes the file: both fail.
  Result<void> write(std::uint64_t offset, const std::vector<std::string_view>& parts) override;
  Result<void> sync() override;

 private:
  int descriptor_;
  std::uint64_t size_ = 0;
};

}  // namespace dkv::lmdb
