// The bytes that an event stream has yet to send. Large events are shared with the other streams, so that a
// value costs its memory, and the time to copy it, only once.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>

namespace dkv::http {

class StreamOutput {
 public:
  void append(std::string_view bytes);
  /// Keeps a reference to a large text, and copies a small one.
  void append(const std::shared_ptr<const std::string>& text);

  /// The next bytes to send; empty if there are none. Valid until the next change, and never shorter until
  /// consume(), as TLS requires of a repeated write.
  std::string_view front() const;
  /// Requires `bytes <= front().size()`.
  void consume(std::size_t bytes);
  /// The bytes that it keeps in memory, shared or not.
  std::size_t size() const { return size_; }

 private:
  std::list<std::shared_ptr<const std::string>> pieces_;  // none is empty
  std::string tail_;                                      // follows them
  std::size_t sent_ = 0;                                  // of the first piece, or else of the tail
  std::size_t size_ = 0;
};

}  // namespace dkv::http
