#include "gateway/cli/cluster/table.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <numeric>
#include <unistd.h>

#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

bool wants_colour() {
  const char* refused = std::getenv("NO_COLOR");
  return isatty(STDOUT_FILENO) != 0 && (refused == nullptr || *refused == '\0');
}

/// In the order of Tone.
constexpr const char* kToneEscapes[] = {"", "\033[32m", "\033[33m", "\033[31m"};

}  // namespace

std::string paint(const std::string& text, Tone tone, bool is_bold) {
  static const bool is_coloured = wants_colour();
  const std::string start = std::string(is_bold ? "\033[1m" : "") + kToneEscapes[static_cast<int>(tone)];
  return is_coloured && !start.empty() ? start + escape_controls(text) + "\033[0m" : escape_controls(text);
}

Table::Table(std::vector<std::string> headings) {
  for (std::string& heading : headings) headings_.push_back({std::move(heading), Tone::plain});
}

void Table::add(std::vector<Cell> row) {
  row.resize(headings_.size(), {"-"});
  for (Cell& cell : row) cell.text = escape_controls(cell.text);
  rows_.push_back(std::move(row));
}

void Table::drop_column(const std::string& heading) {
  const auto column = std::ranges::find(headings_, heading, &Cell::text) - headings_.begin();
  headings_.erase(headings_.begin() + column);
  for (auto& row : rows_) row.erase(row.begin() + column);
}

std::size_t Table::width() const {
  const std::vector<std::size_t> widths = column_widths();
  return std::accumulate(widths.begin(), widths.end(), 2 * (widths.size() - 1));
}

std::vector<std::size_t> Table::column_widths() const {
  std::vector<std::size_t> widths;
  for (const Cell& heading : headings_) widths.push_back(heading.text.size());
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].text.size());
  }
  return widths;
}

void Table::print(std::FILE* stream) const {
  const std::vector<std::size_t> widths = column_widths();
  print_row(headings_, widths, true, stream);
  for (const auto& row : rows_) print_row(row, widths, false, stream);
}

void Table::print_row(const std::vector<Cell>& row, const std::vector<std::size_t>& widths, bool bold,
                      std::FILE* stream) const {
  std::string line;
  for (std::size_t i = 0; i < row.size(); ++i) {
    line += paint(row[i].text, row[i].tone, bold);
    // Nothing trails behind the last column.
    if (i + 1 < row.size()) line += std::string(widths[i] - row[i].text.size() + 2, ' ');
  }
  std::fprintf(stream, "%s\n", line.c_str());
}

}  // namespace dkv::cli
