// Import of CSV and TSV.
#include <algorithm>
#include <array>
#include <cctype>
#include <fmt/core.h>
#include <vector>

#include "gateway/cli/data/record_sink.hpp"
#include "gateway/cli/data/tsv_escapes.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

class TableReader {
 public:
  TableReader(TextInput& text, Format format, RecordSink& sink) : text_(text), format_(format), sink_(sink) {}

  Result<void> read() {
    if (auto header = read_header(); !header) return header;
    for (bool is_marked = skip_to_row(); text_.sgetc() != kEnd; is_marked = skip_to_row()) {
      auto row = next_row();
      if (!row) return row.error();
      if (format_ == Format::escaped_tsv && *row == Row{"\\."}) continue;  // ends COPY's data in psql
      if (std::all_of(row->begin(), row->end(), is_blank)) continue;
      if (names_separator_ && is_separator_line(*row)) continue;
      if (is_marked && !is_header(*row))
        sink_.warn("a byte-order mark before the row is skipped, as the start of a joined file");
      if (auto taken = is_header(*row) ? skip_header(*row) : take(*row); !taken) return taken;
    }
    return {};
  }

 private:
  using Row = std::vector<std::string>;
  static constexpr int kEnd = TextInput::traits_type::eof();
  static constexpr std::array<std::string_view, 6> kColumns = {"key",    "value",       "ttl",
                                                               "ttl_ms", "ttl_from_ms", "content_type"};
  static constexpr std::size_t kMaxOtherBytes = std::size_t{1} << 20;  // of a row, beside its largest cell
  static constexpr std::size_t kMaxColumns = 16'384;                   // as in Excel
  static constexpr const char* kJoinedHint =
      "; a byte-order mark shows that two files were joined without a line break";
  static constexpr const char* kAmbiguousEscape =
      R"(\0 before a digit is NUL for jq and MySQL, but an octal number for PostgreSQL. If it is NUL, pipe )"
      R"(the input through sed 's/\\\\/\\x5c/g; s/\\0/\\x00/g'. Otherwise write the byte in hex, such as \x0a)";

  static bool is_blank(const std::string& cell) { return cell.find_first_not_of(' ') == std::string::npos; }

  static std::string_view trim(std::string_view text, std::string_view characters = " ") {
    text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
    return text.substr(0, text.find_last_not_of(characters) + 1);
  }

  /// A program that ignores byte-order marks may have quoted one as part of the first name.
  static std::string column_name(std::string_view cell) {
    constexpr std::size_t kMaxShownBytes = 64;
    if (cell.starts_with(kByteOrderMark)) cell.remove_prefix(kByteOrderMark.size());
    std::string name(trim(cell, " \"").substr(0, kMaxShownBytes));
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return name;
  }

  static Row column_names(Row row) {
    for (std::string& cell : row) cell = column_name(cell);
    return row;
  }

  static bool has_column(const Row& row, std::string_view name) {
    return std::any_of(row.begin(), row.end(), [&](const auto& cell) { return column_name(cell) == name; });
  }
  static bool is_header(const Row& row) { return has_column(row, "key") && has_column(row, "value"); }
  /// For Excel, some programs name the separator on a line of its own.
  static bool is_separator_line(const Row& row) {
    return row.size() == 2 && row[1].empty() && column_name(row[0]) == "sep=";
  }

  static bool has_mark(const std::string& cell) { return cell.find(kByteOrderMark) != cell.npos; }
  bool has_quoting() const { return format_ != Format::tsv && format_ != Format::escaped_tsv; }

  /// Before escapes are decoded. The longest one has four characters.
  std::size_t max_cell_bytes() const { return kMaxValueBytes * (format_ == Format::escaped_tsv ? 4 : 1); }

  /// Skips empty lines and byte-order marks. True if there was a mark.
  bool skip_to_row() {
    bool is_marked = false;
    for (;; is_marked = true) {
      while (text_.sgetc() == '\n' || text_.sgetc() == '\r') text_.sbumpc();
      if (!text_.skip_mark()) return is_marked;
    }
  }

  Result<void> read_header() {
    const std::string_view line = text_.ahead().substr(0, text_.ahead().find_first_of("\r\n"));
    if (const auto found = line.find_first_of(",;\t"); found != line.npos) separator_ = line[found];
    if (!has_quoting()) separator_ = '\t';
    may_be_tsv_ = format_ == Format::detect && separator_ == '\t' && line.find('"') == line.npos;
    auto row = next_row();
    names_separator_ = row && is_separator_line(*row);
    if (names_separator_) row = next_row();
    if (!row) return row.error();
    is_padded_ = std::any_of(row->begin(), row->end(), [](const std::string& cell) {
      return cell.starts_with(' ') && !is_blank(cell);
    });
    if (is_padded_)
      sink_.warn("the header has spaces after separators, so spaces around all unquoted cells are removed");
    names_ = column_names(*row);
    return check_header();
  }

  Result<void> check_header() {
    const std::string expected = "key, value and optionally ttl or ttl_ms, and content_type";
    if (!has_column(names_, "key") && !has_column(names_, "value")) {
      // Not quoted: the wrong file may hold a secret.
      return sink_.error(
          "it is neither JSON nor a table header. Remove titles and comments; a table begins with the "
          "columns " +
          expected);
    }
    constexpr std::size_t kMaxListBytes = 1000;
    std::string wrong;
    for (const std::string& name : names_) {
      const bool is_known = std::find(kColumns.begin(), kColumns.end(), name) != kColumns.end();
      if (!name.empty() && (!is_known || std::count(names_.begin(), names_.end(), name) > 1))
        wrong += ' ' + quoted_name(name);
      if (wrong.size() > kMaxListBytes) break;
    }
    if (!wrong.empty()) return sink_.error("unknown or repeated columns:" + wrong + "; expected " + expected);
    if (!is_header(names_)) return sink_.error("the column key or value is missing");
    if (has_column(names_, "ttl") && has_column(names_, "ttl_ms"))
      return sink_.error("both ttl and ttl_ms are given");
    return {};
  }

  Result<void> skip_header(const Row& row) {
    if (column_names(row) != names_)
      return sink_.error("this looks like a second header with other columns: import each file separately");
    sink_.warn("a repeated header is skipped; if it is a record, store it with `distrikv set`");
    return {};
  }

  Result<void> take(Row& row) {
    if (row.size() != names_.size())
      return sink_.error("the row has " + std::to_string(row.size()) + " columns, but the header has " +
                         std::to_string(names_.size()) +
                         (std::any_of(row.begin(), row.end(), has_mark) ? kJoinedHint : ""));
    Record record;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string& name = names_[i];
      if (auto clear = check_signs(row[i]); !clear) return clear;
      if (format_ == Format::escaped_tsv) {
        if (has_ambiguous_tsv_escape(row[i])) return sink_.error(kAmbiguousEscape);
        auto cell = unescape_tsv_cell(row[i]);
        if (!cell && (name == "key" || name == "value"))
          return sink_.error("the " + name +
                             " is NULL (\\N), which cannot be stored; omit or fill such rows");
        row[i] = std::move(cell).value_or("");
      }
      if (name == "key") {
        record.key = std::move(row[i]);
      } else if (name == "value") {
        record.value = std::move(row[i]);
      } else if (name == "content_type") {
        record.content_type = trim(row[i]);
      } else if (name == "ttl_from_ms" && !is_blank(row[i])) {
        const auto from = parse_ttl_from_ms(trim(row[i]));
        if (!from) return sink_.error(from.error().message);
        record.ttl_from_ms = *from;
      } else if (!is_blank(row[i])) {
        if (name.empty())
          return sink_.error("column " + std::to_string(i + 1) + " has no name in the header");
        const auto ttl = name == "ttl" ? parse_ttl(trim(row[i])) : parse_ttl_ms(trim(row[i]));
        if (!ttl) return sink_.error(ttl.error().message);
        record.ttl = *ttl;
      }
    }
    if (trim(record.key) != record.key) sink_.warn("a key begins or ends with a space, which is kept");
    return sink_.take(std::move(record));
  }

  Result<void> check_signs(const std::string& cell) {
    for (const auto& [ascii, sign] : text_.ambiguous_signs()) {
      if (cell.contains(sign))
        return sink_.error(
            fmt::format("the encoding reads {0} as {1}, and the cell may mean either. For {0}, choose an "
                        "encoding that has "
                        "it, such as --encoding CP932 for Shift JIS. For {1}, convert the input with iconv",
                        ascii, sign));
    }
    return {};
  }

  Result<Row> next_row() {
    sink_.begin();
    Row row;
    std::size_t bytes = 0;
    int next = kEnd;
    do {
      if (row.size() == kMaxColumns) return sink_.error("there are too many columns");
      skip_padding();
      auto cell = has_quoting() && text_.sgetc() == '"' ? quoted_cell() : plain_cell();
      if (!cell) return cell.error();
      bytes += cell->size();
      if (bytes > max_cell_bytes() + kMaxOtherBytes)
        return sink_.error("the row is too large; a value can have 16 MiB at most");
      row.push_back(std::move(*cell));
      next = text_.sbumpc();
    } while (next == separator_);
    if (next == '\r' && text_.sgetc() == '\n') text_.sbumpc();
    // Input that ends with an error has no complete last row.
    if (next == kEnd && text_.problem()) return *text_.problem();
    return row;
  }

  bool at_end_of_cell() {
    const int next = text_.sgetc();
    return next == separator_ || next == '\r' || next == '\n' || next == kEnd;
  }

  void skip_padding() {
    while (is_padded_ && text_.sgetc() == ' ') text_.sbumpc();
  }

  Result<std::string> plain_cell() {
    std::string cell;
    while (!at_end_of_cell()) {
      if (cell.size() > max_cell_bytes()) return sink_.error("a cell is over 16 MiB");
      cell += static_cast<char>(text_.sbumpc());
      if (cell.back() != '\\' || format_ != Format::escaped_tsv) continue;
      if (text_.sgetc() == kEnd) return sink_.error("the input ends with a backslash");
      cell += static_cast<char>(text_.sbumpc());  // even a tab or a line break
    }
    if (is_padded_) cell.resize(trim(cell).size());
    if (has_mark(cell)) sink_.warn("a cell contains a byte-order mark, which is kept");
    if (format_ != Format::detect) return cell;
    if (const std::string doubt = doubt_about(cell); !doubt.empty()) return sink_.error(doubt);
    return cell;
  }

  /// Why an unquoted cell may mean something else than its bytes, and what to do. Empty if it cannot.
  std::string doubt_about(const std::string& cell) const {
    if (separator_ != '\t')
      return cell == kTsvNull ? "\\N may mean NULL: omit or fill such cells. --format csv stores it unchanged"
                              : "";
    std::string doubt;
    if (cell.starts_with("$'") && cell.ends_with('\'')) {
      doubt = "$'...' may be the quoting of `distrikv scan`: to copy records exactly, use `distrikv export`";
    } else if (has_tsv_escape(cell)) {
      doubt =
          "a backslash may begin an escape, as from PostgreSQL's COPY or jq's @tsv: --format escaped-tsv "
          "decodes it";
    } else {
      return doubt;
    }
    return doubt + (may_be_tsv_ ? "; --format tsv" : "; --format csv") + " stores it unchanged";
  }

  Result<std::string> quoted_cell() {
    if (may_be_tsv_)
      return sink_.error(
          "a cell begins with a quote: --format csv removes quotes, as spreadsheets expect; --format tsv "
          "keeps them");
    std::string cell;
    text_.sbumpc();
    for (int next = text_.sbumpc(); next != '"' || text_.sgetc() == '"'; next = text_.sbumpc()) {
      if (next == kEnd) return sink_.error("a closing quote is missing");
      if (cell.size() > kMaxValueBytes)
        return sink_.error("a cell is over 16 MiB: a closing quote may be missing");
      cell += static_cast<char>(next == '"' ? text_.sbumpc() : next);
    }
    skip_padding();
    if (text_.skip_mark())
      return sink_.error(std::string("unexpected text after a closing quote") + kJoinedHint);
    if (!at_end_of_cell())
      return sink_.error("unexpected text after a closing quote; write \"\" for a quote inside a cell");
    return cell;
  }

  TextInput& text_;
  const Format format_;
  RecordSink& sink_;
  Row names_;
  char separator_ = ',';
  bool names_separator_ = false;
  bool is_padded_ = false;   // as in "key, value"
  bool may_be_tsv_ = false;  // spreadsheets quote cells between tabs, but most other programs do not
};

}  // namespace

Result<void> read_table_records(TextInput& text, Format format, RecordSink& sink) {
  return TableReader(text, format, sink).read();
}

}  // namespace dkv::cli
