// Nodes whose system clocks are wrong when they start, and are set while they run. Debian's libfaketime
// shifts what a process sees of its machine's.
#include <gtest/gtest.h>

#include "tests/e2e/shard_test.hpp"

namespace dkv::e2e {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Clock = std::chrono::steady_clock;

/// The dynamic linker puts the machine's folder for $LIB.
constexpr const char* kLibrary = "/usr/$LIB/faketime/libfaketimeMT.so.1";

bool has_library() {
  return run({"env", std::string("LD_PRELOAD=") + kLibrary, "FAKETIME=-3600", "true"}).err.empty();
}

/// A cluster whose nodes have system clocks of their own.
class ClockCluster final : public Cluster {
 public:
  using Cluster::Cluster;
  ~ClockCluster() override {
    end_all();
    remove_leftovers();
  }

  /// Off by so much from now on, whether the node runs or not.
  void set_clock(const std::string& node, seconds off_by) {
    const auto file = clock_file(node);
    write_file(file.string() + ".new", (off_by < 0s ? "" : "+") + std::to_string(off_by.count()) + "\n");
    std::filesystem::rename(file.string() + ".new", file);
  }

 protected:
  std::vector<std::string> launcher(const std::string& node) const override {
    return {"env", std::string("LD_PRELOAD=") + kLibrary,
            "FAKETIME_TIMESTAMP_FILE=" + clock_file(node).string(), "FAKETIME_NO_CACHE=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1"};
  }

 private:
  /// Who is killed cannot take away what the library has made for it.
  static void remove_leftovers() {
    for (const auto& entry : std::filesystem::directory_iterator("/dev/shm")) {
      const std::string name = entry.path().filename();
      const bool is_its = name.find("faketime_s") != std::string::npos;
      if (is_its && is_gone(std::stoi(name.substr(name.rfind('_') + 1)))) std::filesystem::remove(entry);
    }
  }

  std::filesystem::path clock_file(const std::string& node) const { return folder() / (node + ".clock"); }
};

/// In which the primary's clock is off by so much when it starts, and its replica's the other way.
class WrongClock : public ShardTest, public testing::WithParamInterface<int> {
 protected:
  static constexpr milliseconds kTtl = 10min;

  WrongClock() : ShardTest("delhi", {"delhi", "delhi-replica"}, "witness") {}
  Cluster& cluster() override { return cluster_; }

  void SetUp() override {
    if (!has_library()) GTEST_SKIP() << "libfaketime is missing: scripts/install-dependencies --tests";
    set_clocks(std::chrono::hours(GetParam()));
    start(kCity, 0);
  }

  void set_clocks(seconds off_by) {
    cluster_.set_clock("delhi", off_by);
    cluster_.set_clock("delhi-replica", -off_by);
    cluster_.set_clock("witness", 0s);
  }

  HttpResponse ask(const std::string& method, const std::string& target, const HttpHeaders& headers = {}) {
    HttpResponse response;
    eventually(60s, [&] {
      response = HttpClient(5s).request(cluster_.http(door_), method, target, "", headers);
      return response.status >= 200 && response.status < 300;
    });
    return response;
  }

  std::string sell() {
    return ask("POST", kv_path("sold") + "/incr", {{"Idempotency-Key", "order-17"}}).body;
  }

  void take_lock() {
    locked_from_ = Clock::now();
    ask("PUT", kv_path("lock") + "?ttl=10m");
    locked_to_ = Clock::now();
    EXPECT_EQ(sell(), "1");
  }

  /// The lock has as long to live as it should, and what was done once is known.
  void expect_all_holds() {
    const auto before = Clock::now();
    const HttpResponse lock = get("lock");
    const auto after = Clock::now();
    ASSERT_EQ(lock.status, 200) << "it ended early";
    const milliseconds left(std::stoll(lock.headers.at("x-ttl-ms")));
    // What answers take to come is all that a clock can lose at each hand-over.
    EXPECT_GT(left, kTtl - (after - locked_from_) - 1s);
    EXPECT_LT(left, kTtl - (before - locked_to_) + 10s);
    EXPECT_EQ(sell(), "1");
  }

  ClockCluster cluster_{city()};
  Clock::time_point locked_from_;
  Clock::time_point locked_to_;
};

TEST_P(WrongClock, ATimeToLiveIsALengthOfTime) {
  take_lock();
  expect_all_holds();
  // Somebody puts all clocks right.
  set_clocks(0s);
  expect_all_holds();
  // All start again, as after an upgrade.
  for (const std::string& node : kCity) EXPECT_EQ(cluster_.stop(node), 0);
  cluster_.start(kCity);
  expect_all_holds();
  ASSERT_TRUE(becomes_in_sync());
  // Another one leads.
  const std::string dead = primary();
  cluster_.kill(dead);
  expect_all_holds();
  // A crash, and clocks that are wrong in another way when it comes back to lead.
  set_clocks(std::chrono::hours(3));
  cluster_.start({dead});
  ASSERT_TRUE(becomes_in_sync());
  cluster_.kill(primary());
  expect_all_holds();
  EXPECT_EQ(primary(), dead);
}

TEST_P(WrongClock, ARecordEndsWhenItsTimeIsOver) {
  constexpr seconds kShort = 8s;
  const auto asked = Clock::now();
  ask("PUT", kv_path("short") + "?ttl=8s");
  set_clocks(0s);
  cluster_.kill(primary());
  EXPECT_TRUE(eventually(60s, [&] { return get("short").status == 404; }));
  EXPECT_GE(Clock::now() - asked, kShort);
}

/// Of the last release, and with the right time.
class ReleasedClock : public WrongClock {
 protected:
  void SetUp() override {
    const std::filesystem::path release = released_programs("0c52350");
    if (!has_library()) GTEST_SKIP() << "libfaketime is missing";
    if (!std::filesystem::is_directory(release))
      GTEST_SKIP() << "release 0c52350 is not built: run scripts/build-releases";
    set_clocks(0s);
    std::filesystem::copy_file(release / "distrikvd", cluster_.folder() / "released");
    cluster_.set_node_program(cluster_.folder() / "released");
    start(kCity, 0);
  }
};

TEST_P(ReleasedClock, IsGoneOnWith) {
  take_lock();
  for (const std::string& node : kCity) EXPECT_EQ(cluster_.stop(node), 0);
  cluster_.set_node_program(program("distrikvd"));
  cluster_.start(kCity);
  expect_all_holds();
  set_clocks(std::chrono::hours(GetParam()));
  expect_all_holds();
  ASSERT_TRUE(becomes_in_sync());
  cluster_.kill(primary());
  expect_all_holds();
}

INSTANTIATE_TEST_SUITE_P(Hours, ReleasedClock, testing::Values(3), testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Hours, WrongClock, testing::Values(-1, 1),
                         [](const auto& one) { return one.param < 0 ? "Slow" : "Fast"; });

}  // namespace
}  // namespace dkv::e2e
