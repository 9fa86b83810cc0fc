// Removing all keys of a range, where pages and answers are scripted.
#include "gateway/client/requests/remove_all.hpp"

#include <gtest/gtest.h>
#include <map>
#include <set>

namespace dkv::test {
namespace {

using Clock = std::chrono::steady_clock;

class RemoveAll : public testing::Test {
 protected:
  Result<RemovedKeys> remove(const std::string& cursor = "",
                             Clock::time_point until = Clock::time_point::max()) {
    RemoveOptions options{.prefix = "k"};
    options.cursor = cursor;
    return remove_all(
        options, until, [&](const ScanOptions& what) { return page(what); },
        [&](const std::vector<Operation>& removes) { return answer(removes); });
  }

  /// Of two keys.
  Result<ScanResult> page(const ScanOptions& what) const {
    const KeyRange range = range_of(what);
    ScanResult found;
    for (auto at = keys_.lower_bound(range.low); at != keys_.end() && *at < range.high; ++at) {
      if (found.items.size() == 2) {
        found.cursor = *at;
        break;
      }
      found.items.push_back({*at, {Epoch{1}, Seq{1}}, ""});
    }
    return found;
  }

  std::vector<OperationResult> answer(const std::vector<Operation>& removes) {
    std::vector<OperationResult> results;
    for (const Operation& operation : removes) {
      const std::string key(operation.key);
      const auto problem = problems_.extract(key);
      if (!problem.empty()) {
        results.push_back(OperationResult::failed(problem.mapped(), "by script"));
      } else {
        results.push_back(keys_.erase(key) == 1 ? OperationResult{}
                                                : OperationResult::failed(Errc::not_found, "no such key"));
      }
    }
    return results;
  }

  std::set<std::string> keys_{"a", "k", "k1", "k2", "k3", "k4", "l"};
  std::map<std::string, Errc> problems_;  // each once
  const std::set<std::string> others_{"a", "l"};
};

TEST_F(RemoveAll, LooksAgainWhereAnAnswerWasLost) {
  problems_ = {{"k1", Errc::unknown_outcome}, {"k2", Errc::unknown_outcome}};
  const auto done = remove();
  ASSERT_TRUE(done);
  EXPECT_EQ(done->removed, 5u);
  EXPECT_EQ(done->cursor, "");
  EXPECT_EQ(keys_, others_);
}

TEST_F(RemoveAll, GoesOnWhereItWasBrokenOff) {
  problems_ = {{"k2", Errc::unavailable}};
  const auto first = remove();
  ASSERT_TRUE(first) << "some were removed";
  EXPECT_EQ(first->removed, 3u);
  ASSERT_NE(first->cursor, "");
  EXPECT_TRUE(keys_.contains("k2"));
  EXPECT_EQ(remove(first->cursor)->removed, 2u);
  EXPECT_EQ(keys_, others_);
}

TEST_F(RemoveAll, SaysWhyItRemovesNothing) {
  problems_ = {{"k", Errc::io_error}, {"k1", Errc::io_error}};
  EXPECT_EQ(remove().error().code, Errc::io_error);
}

TEST_F(RemoveAll, BeginsNoPageWhenTimeIsUp) {
  std::string cursor;
  int calls = 0;
  do {
    const auto done = remove(cursor, Clock::now());
    ASSERT_TRUE(done);
    EXPECT_LE(done->removed, 2u);
    cursor = done->cursor;
    ++calls;
  } while (!cursor.empty());
  EXPECT_EQ(calls, 3);
  EXPECT_EQ(keys_, others_);
}

}  // namespace
}  // namespace dkv::test
