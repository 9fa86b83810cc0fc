// Finding LMDB's map in memory.
#include "actors/store/lmdb/format/map.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <unistd.h>

#include "actors/store/lmdb/handles.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/lmdb/trees.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv::lmdb {
namespace {

/// A store as LMDB makes it on a machine with pages of 64 KiB.
class StoreOfLargePages : public testing::Test {
 protected:
  static constexpr std::size_t kStorePage = lmdb_layout::kMaxPageBytes;
  static constexpr lmdb_layout::Library kLibrary{MDB_VERSION_MAJOR, MDB_VERSION_MINOR};

  void SetUp() override {
    ASSERT_NE(::mkdtemp(folder_.data()), nullptr);
    ASSERT_NO_FATAL_FAILURE(open_environment());
    mdb_env_close(std::exchange(env_, nullptr));
    // The file has only its two meta pages. Stretch them.
    std::string page(kStorePage, '\0');
    std::ifstream(folder_ + "/data.mdb", std::ios::binary).read(page.data(), lmdb_layout::kMetaBytes);
    put_little_endian(page.data() + lmdb_layout::kPageBytesAt, std::uint32_t{kStorePage});
    std::ofstream(folder_ + "/data.mdb", std::ios::binary) << page << '\1' << page.substr(1);
    ASSERT_TRUE(LmdbStore::open(folder_, ShardId{1}).has_value());
    open_environment();
  }

  void TearDown() override {
    mdb_env_close(env_);
    std::filesystem::remove_all(folder_);
  }

  void open_environment() {
    ASSERT_EQ(mdb_env_create(&env_), 0);
    ASSERT_EQ(mdb_env_set_maxdbs(env_, 8), 0);
    ASSERT_EQ(mdb_env_open(env_, folder_.c_str(), MDB_NOTLS, 0600), 0);
  }

  std::string folder_ = std::filesystem::temp_directory_path() / "dkv-map-XXXXXX";
  MDB_env* env_ = nullptr;
};

TEST_F(StoreOfLargePages, IsLocatedWhereverTheKernelMapsIt) {
  Trees trees;
  Transaction opening(env_, 0);
  ASSERT_EQ(trees.open_trees(opening.get()), 0);
  ASSERT_EQ(opening.commit(), 0);
  trees.locate_map(env_, kLibrary);
  const Transaction txn(env_, MDB_RDONLY);
  ASSERT_FALSE(trees.map.bytes().empty());
  const auto offset_of = [&](MDB_dbi tree, std::string_view name) {
    MDB_val key = to_val(name);
    MDB_val value{};
    EXPECT_EQ(mdb_get(txn.get(), tree, &key, &value), 0);
    return to_view(value).data() - trees.map.bytes().data();
  };
  const auto first = offset_of(trees.meta, "format");
  const auto second = offset_of(trees.names, "records");

  const std::size_t size = std::filesystem::file_size(folder_ + "/data.mdb");
  std::vector<char> memory(size + 2 * kStorePage);
  char* const aligned =
      memory.data() + kStorePage - reinterpret_cast<std::uintptr_t>(memory.data()) % kStorePage;
  for (char* start = aligned; start < aligned + kStorePage; start += ::getpagesize()) {
    std::copy_n(trees.map.bytes().data(), size, start);
    Map map(env_, kLibrary);
    map.locate({start + first, 1}, {start + second, 1});
    EXPECT_TRUE(map.bytes().data() == start) << "at " << start - aligned << " bytes after a page's boundary";
  }
}

}  // namespace
}  // namespace dkv::lmdb
