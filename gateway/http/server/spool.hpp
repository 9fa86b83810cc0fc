// A temporary file for the body of a slow transfer, so that others can have its memory. It has no name, so
// nothing remains of it after a crash. Its calls may wait for the disk.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "actors/runtime/descriptor.hpp"

namespace dkv::http {

/// Where the spools of a server are. It must outlive them.
struct SpoolFolder {
  std::string path{};  // empty: there are no spools
  std::size_t max_files = 0;
  std::atomic<std::size_t> files{0};
  std::atomic<std::uint64_t> reserved_bytes{0};
};

class Spool {
 public:
  /// For at most `max_bytes`. Returns null if there are too many spools, if together they could take more
  /// than a quarter of the free space, or if the file system refuses.
  static std::unique_ptr<Spool> create(SpoolFolder& folder, std::size_t max_bytes);
  Spool(SpoolFolder& folder, std::size_t max_bytes);
  ~Spool();
  Spool(const Spool&) = delete;
  Spool& operator=(const Spool&) = delete;

  /// Adds all of `bytes`, or none and returns false.
  bool append(std::string_view bytes);
  /// Nothing more is appended, so other spools may count on the rest of its `max_bytes`.
  void end_appends() { folder_.reserved_bytes -= std::exchange(max_bytes_, end_) - end_; }
  /// Moves the oldest bytes, at most `max_bytes`, to the end of `text`. Returns false if they are lost.
  bool take(std::size_t max_bytes, std::string& text);
  /// Not yet taken.
  std::size_t size() const { return end_ - begin_; }

 private:
  SpoolFolder& folder_;
  std::size_t max_bytes_;
  Descriptor file_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace dkv::http
