// Aligned columns for people. Colours only where a terminal reads them and NO_COLOR is not set.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

namespace dkv::cli {

enum class Tone { plain, good, warning, bad };

struct Cell {
  std::string text;
  Tone tone = Tone::plain;
};

/// The text with its control characters escaped, in the tone's colour if stdout shows colours.
std::string paint(const std::string& text, Tone tone, bool is_bold = false);

class Table {
 public:
  explicit Table(std::vector<std::string> headings);
  /// Missing cells at the end are "-".
  void add(std::vector<Cell> row);
  /// Requires a column with this heading.
  void drop_column(const std::string& heading);
  /// Of the longest line that print() could write.
  std::size_t width() const;
  /// With two spaces between columns.
  void print(std::FILE* stream = stdout) const;

 private:
  std::vector<std::size_t> column_widths() const;
  void print_row(const std::vector<Cell>& row, const std::vector<std::size_t>& widths, bool bold,
                 std::FILE* stream) const;

  std::vector<Cell> headings_;
  std::vector<std::vector<Cell>> rows_;
};

}  // namespace dkv::cli
