#include "gateway/cli/data/foreign_formats.hpp"

#include <array>
#include <cstddef>

namespace dkv::cli {

namespace {

struct ForeignFormat {
  std::size_t offset;
  std::string_view signature;
  std::string_view description;
};

constexpr auto kForeignFormats = std::to_array<ForeignFormat>({
    {0, "PK\x03\x04", "a zip archive or a spreadsheet; pipe it through `unzip -p`, or save the sheet as CSV"},
    {0, "\xD0\xCF\x11\xE0", "an Office document; save the sheet as CSV"},
    {0, "\xFD\x37zXZ", "compressed with xz; pipe it through `xz -dc`"},
    {0, "BZh", "compressed with bzip2; pipe it through `bzip2 -dc`"},
    {0, "\x28\xB5\x2F\xFD", "compressed with zstd; pipe it through `zstd -dc`"},
    {0, "\x04\x22\x4D\x18", "compressed with lz4; pipe it through `lz4 -dc`"},
    {0, "\x1F\x8B", "compressed twice; pipe it through `gzip -dc`"},
    {0, "7z\xBC\xAF", "a 7z archive; extract it first"},
    {0, "Rar!\x1A", "a RAR archive; extract it first"},
    {257, "ustar", "a tar archive; extract it first. For a Consul snapshot, use `consul kv export` instead"},
    {0, "REDIS0",
     "a Redis RDB file; start a server with it, and pipe in `python3 -m distrikv.from_redis URL`"},
    {0, "VALKEY0",
     "a Valkey RDB file; start a server with it, and pipe in `python3 -m distrikv.from_redis URL`"},
    {0, "SQLite format 3", "an SQLite database; export a table with `sqlite3 -json`"},
    {0, "PGDMP", "a PostgreSQL dump; export a table with COPY ... (FORMAT csv, HEADER)"},
    {0, "PGCOPY\n", "in PostgreSQL's binary format; export the table with COPY ... (FORMAT csv, HEADER)"},
    {0, "PAR1", "a Parquet file; convert it to JSON or CSV"},
    {16, "\xED\xDA\x0C\xED", "an etcd snapshot or a bbolt file; use `etcdctl get --prefix '' -w json`"},
    {16, "\xDE\xC0\xEF\xBE", "an LMDB file, as in a node's data folder; use `distrikv export`"},
});

}  // namespace

std::optional<std::string> describe_foreign_format(std::string_view beginning) {
  for (const ForeignFormat& format : kForeignFormats) {
    if (format.offset < beginning.size() && beginning.substr(format.offset).starts_with(format.signature))
      return "the input is " + std::string(format.description);
  }
  return std::nullopt;
}

}  // namespace dkv::cli
