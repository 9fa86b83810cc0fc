// Each test has a valid history, and plants one anomaly in it. Times are in milliseconds.
#include "tests/linearizability/serializable.hpp"

#include <gtest/gtest.h>

#include "messages/rpc.hpp"
#include "tests/linearizability/batches.hpp"

namespace dkv::linear {
namespace {

using std::chrono::milliseconds;
using Kind = Condition::Kind;

class Serializable : public ::testing::Test {
 protected:
  static Position version(std::uint64_t seq) { return seq == 0 ? Position{} : Position{Epoch{1}, Seq{seq}}; }

  static OperationResult told(Errc code, std::uint64_t seq = 0, std::string value = {}) {
    OperationResult result;
    result.code = code;
    result.version = version(seq);
    result.value = std::move(value);
    return result;
  }
  static OperationResult ok(std::uint64_t seq, std::string value = {}) {
    return told(Errc::ok, seq, std::move(value));
  }
  static OperationResult missing() { return told(Errc::not_found); }

  void call(int invoked, int returned, std::vector<dkv::Operation> operations,
            std::vector<OperationResult> results) {
    history_.push_back(
        {std::move(operations), milliseconds(invoked), std::move(results), milliseconds(returned)});
  }
  void commit(const std::string& key, std::uint64_t seq, std::optional<std::string> value) {
    writes_[key].push_back({version(seq), std::move(value)});
  }

  /// From 0 to 10, a and b become 1.
  void put_both() {
    call(0, 10, {op::put("a", "1"), op::put("b", "1")}, {ok(1), ok(2)});
    commit("a", 1, "1");
    commit("b", 2, "1");
  }

  std::string problem() const { return check_serializable(history_, writes_); }
  bool is_violated() const { return problem().starts_with("no serial order fits"); }
  Transaction& last() { return history_.back(); }

  std::vector<Transaction> history_;
  Writes writes_;
};

TEST_F(Serializable, AConcurrentReadSeesAllOrNothing) {
  put_both();
  call(1, 9, {op::get("a"), op::get("b")}, {ok(1, "1"), ok(2, "1")});
  call(2, 8, {op::get("a"), op::get("b")}, {missing(), missing()});
  EXPECT_EQ(problem(), "");
  last().results[0] = ok(1, "1");
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, PlainReadsInTurnSeeNoTornState) {
  put_both();
  call(1, 3, {op::get("a")}, {ok(1, "1")});
  call(2, 5, {op::get("b")}, {missing()});
  EXPECT_EQ(problem(), "");
  last().invoked = milliseconds(4);
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, AStaleReadIsExplained) {
  put_both();
  call(11, 12, {op::get("b")}, {missing()});
  EXPECT_NE(problem().find("b is 1 of 1-2\n    the key exists: 11.000 to 12.000 ms; get b -> not_found"),
            std::string::npos)
      << problem();
}

TEST_F(Serializable, ATornWriteIsNoticedWithoutAReadOrAnAnswer) {
  put_both();
  last().results.clear();
  EXPECT_EQ(problem(), "");
  writes_.erase("b");
  EXPECT_TRUE(is_violated());
  writes_.clear();
  EXPECT_EQ(problem(), "");
}

TEST_F(Serializable, AnAcknowledgedWriteMustBeCommitted) {
  put_both();
  writes_.clear();
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, ARefusedBatchWritesNothing) {
  put_both();
  last().results.clear();
  last().is_refused = true;
  EXPECT_TRUE(is_violated());
  writes_.clear();
  EXPECT_EQ(problem(), "");
}

TEST_F(Serializable, AnUnknownBatchRunsOnceAndAfterItsCall) {
  call(5, 0, {op::add("a", 3)}, {});
  commit("a", 1, "3");
  call(0, 6, {op::get("a")}, {ok(1, "3")});
  EXPECT_EQ(problem(), "");
  last().returned = milliseconds(4);
  EXPECT_TRUE(is_violated());
  history_.pop_back();
  commit("a", 2, "6");
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, NoUpdateIsLost) {
  call(0, 10, {op::add("a", 1)}, {ok(1, "1")});
  call(0, 10, {op::add("a", 2)}, {ok(2, "3")});
  commit("a", 1, "1");
  commit("a", 2, "3");
  EXPECT_EQ(problem(), "");
  last().results[0].value = "2";
  writes_["a"].back().value = "2";
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, WriteSkewIsNoticed) {
  call(0, 10, {op::check("a", {Kind::missing}), op::put("b", "1")}, {ok(0), ok(1)});
  call(0, 10, {op::check("b", {Kind::value, {}, "1"}), op::put("a", "1")}, {ok(1), ok(2)});
  commit("b", 1, "1");
  commit("a", 2, "1");
  EXPECT_EQ(problem(), "");
  last().operations[0].condition = {Kind::missing};
  last().results[0] = ok(0);
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, KeysAgreeOnTheOrderOfWriters) {
  put_both();
  call(0, 10, {op::put("a", "2"), op::put("b", "2")}, {ok(3), ok(4)});
  commit("a", 3, "2");
  commit("b", 4, "2");
  for (Transaction& transaction : history_) transaction.results.clear();
  EXPECT_EQ(problem(), "");
  std::swap(writes_["b"][0].value, writes_["b"][1].value);
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, APhantomIsNoticed) {
  put_both();
  const std::string only_a = rpc::encode_items({{"a", version(1), "1"}});
  const std::string both = rpc::encode_items({{"a", version(1), "1"}, {"b", version(2), "1"}});
  call(11, 12, {op::on_prefix(op::get(""))}, {ok(77, both)});
  call(13, 14, {op::on_prefix(op::check("", {Kind::version, version(77)}))}, {ok(77)});
  call(12, 20, {op::put("c", "1")}, {ok(3)});
  commit("c", 3, "1");
  EXPECT_EQ(problem(), "");
  last().returned = milliseconds(12);
  EXPECT_TRUE(is_violated()) << "the check has missed c";
  history_[2].results = {told(Errc::condition_failed)};
  EXPECT_EQ(problem(), "");
  history_[1].results[0].value = only_a;
  EXPECT_TRUE(is_violated()) << "the get has missed b";
  call(21, 22, {op::on_prefix(op::get(""))}, {ok(77, both)});
  EXPECT_TRUE(problem().starts_with("one ETag stands for two states"));
}

TEST_F(Serializable, AFailureNeedsAStateThatCausesIt) {
  put_both();
  call(11, 12, {op::put("a", "2"), op::add("b", -2, {.min = 0})},
       {told(Errc::aborted), told(Errc::condition_failed, 2)});
  EXPECT_EQ(problem(), "");
  last().operations[1].amount = -1;
  EXPECT_TRUE(is_violated());
  last().operations[0] = op::add("b", -1);
  EXPECT_EQ(problem(), "") << "it sees its own write";
}

TEST_F(Serializable, ASumStaysWithinItsBounds) {
  call(0, 1, {op::add("a", 3, {.max = 3})}, {ok(1, "3")});
  commit("a", 1, "3");
  EXPECT_EQ(problem(), "");
  last().operations[0].bounds.max = 2;
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, OnlyAnEarlyAnswerMayLackVersions) {
  put_both();
  last().results[1] = ok(0);
  EXPECT_TRUE(is_violated());
  last().needs_versions = false;
  EXPECT_EQ(problem(), "");
  last().results[1] = ok(9);
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, ARecordExpiresOnlyAfterTheTtlThatCreatedIt) {
  call(0, 1, {op::with_ttl(op::add("a", 1), 50)}, {ok(1, "1")});
  call(40, 41, {op::with_ttl(op::add("a", 1), 500)}, {ok(2, "2")});
  call(45, 50, {op::get("a")}, {missing()});
  commit("a", 1, "1");
  commit("a", 2, "2");
  commit("a", 3, std::nullopt);
  EXPECT_EQ(problem(), "");
  last().returned = milliseconds(49);
  EXPECT_TRUE(is_violated());
  EXPECT_EQ(check_serializable(history_, writes_, milliseconds(1)), "");
  history_.pop_back();
  history_[0].operations[0].ttl = {};
  EXPECT_TRUE(is_violated());
}

TEST_F(Serializable, ADeleteMayWaitForAReadThatNeedsAnUnknownWrite) {
  call(0, 1, {op::put("a", "1")}, {ok(1)});
  call(2, 0, {op::put("b", "1")}, {});
  call(2, 9, {op::remove("a")}, {ok(3)});
  call(2, 9, {op::get("a"), op::get("b")}, {ok(1, "1"), ok(2, "1")});
  commit("a", 1, "1");
  commit("b", 2, "1");
  commit("a", 3, std::nullopt);
  EXPECT_EQ(problem(), "");
}

}  // namespace
}  // namespace dkv::linear
