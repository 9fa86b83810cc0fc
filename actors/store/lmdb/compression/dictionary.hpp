// The zstd dictionary of one data file. Values of a few hundred bytes compress well only with one.
//
// A frame that was compressed without a dictionary is *standalone*. Until a file has a trained dictionary, it
// has the blank one and only such frames. Release 0.5.0 reads no frame from a file without a dictionary.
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
  /// Null if zstd finds nothing to learn. zstd leaves out the last quarter of `samples`, so shuffle them. It
  /// takes about 10 MiB, so a process trains one at a time. The result reads standalone frames.
  static std::shared_ptr<const Dictionary> train(std::span<const std::string_view> samples);
  /// Never null.
  static std::shared_ptr<const Dictionary> blank();

  const std::string& bytes() const { return bytes_; }
  bool is_blank() const;
  bool reads_standalone_frames() const;
  /// False unless `frame` passes zstd's checksum, and fills `value` exactly.
  [[nodiscard]] bool decompress(std::string_view frame, std::span<char> value) const;

 private:
  explicit Dictionary(std::string_view bytes);

  std::string bytes_;
  std::unique_ptr<ZSTD_DDict_s, std::size_t (*)(ZSTD_DDict_s*)> prepared_;
};

using DictionaryPtr = std::shared_ptr<const Dictionary>;

/// The zstd frame at the start of `bytes`. Empty if there is none.
std::string_view first_frame(std::string_view bytes);

}  // namespace dkv::lmdb
