// The zstd dictionary of one data file. Values of a few hundred bytes compress well only with one.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

struct ZSTD_DDict_s;

namespace dkv::lmdb {

/// Immutable, so any thread may use it.
class Dictionary {
 public:
  /// `bytes` are those of an earlier dictionary. Null if zstd rejects them.
  static std::shared_ptr<const Dictionary> load(std::string_view bytes);
  /// Null if zstd finds nothing to learn. It takes about 10 MiB, so a process trains one at a time.
  static std::shared_ptr<const Dictionary> train(std::span<const std::string> values);

  const std::string& bytes() const { return bytes_; }
  /// False unless `frame` passes zstd's checksum, and fills `value` exactly.
  [[nodiscard]] bool decompress(std::string_view frame, std::span<char> value) const;

 private:
  explicit Dictionary(std::string_view bytes);

  std::string bytes_;
  std::unique_ptr<ZSTD_DDict_s, std::size_t (*)(ZSTD_DDict_s*)> prepared_;
};

using DictionaryPtr = std::shared_ptr<const Dictionary>;

}  // namespace dkv::lmdb
