// Bytes that a connection has received and not yet used.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace dkv::http {

class InputBuffer {
 public:
  std::string_view view() const { return {storage_.data() + begin_, end_ - begin_}; }
  void consume(std::size_t bytes);
  /// Room for at least `bytes` more; then tell how many came.
  char* room(std::size_t bytes);
  std::size_t room() const { return storage_.size() - end_; }
  void add(std::size_t bytes) { end_ += bytes; }
  void append(std::string_view bytes);
  void release();

 private:
  void resize(std::size_t bytes);

  std::string storage_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace dkv::http
