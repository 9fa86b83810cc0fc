// A running count of records on stderr, shown only on a terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <unistd.h>

namespace dkv::cli {

class Progress {
 public:
  explicit Progress(const char* what) : what_(what), shows_(isatty(STDERR_FILENO) != 0) {}
  ~Progress() {
    if (shows_ && said_) std::fputc('\n', stderr);
  }
  void add(std::uint64_t records) {
    records_ += records;
    const auto now = std::chrono::steady_clock::now();
    if (!shows_ || now < next_) return;
    next_ = now + std::chrono::milliseconds(200);
    said_ = true;
    std::fprintf(stderr, "\r%s %llu records", what_, static_cast<unsigned long long>(records_));
  }

 private:
  const char* what_;
  bool shows_;
  bool said_ = false;
  std::uint64_t records_ = 0;
  std::chrono::steady_clock::time_point next_{};
};

}  // namespace dkv::cli
