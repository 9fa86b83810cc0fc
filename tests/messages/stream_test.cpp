// messages/stream_vectors.json was made by another implementation of msgpack.
#include "messages/stream.hpp"

#include <fstream>
#include <gtest/gtest.h>

#include "tests/messages/expect_equal.hpp"
#include "tests/messages/vector_json.hpp"
#include "tests/paths.hpp"

namespace dkv::test {
namespace {

nlohmann::json stream_vectors(const char* section) {
  std::ifstream file(source_folder() + "/messages/stream_vectors.json");
  nlohmann::json found = nlohmann::json::parse(file).at(section);
  EXPECT_FALSE(found.empty());
  return found;
}

TEST(Stream, DecodesTheVectorsOfCallsIntoOneObject) {
  stream::Call call;
  for (int round = 0; round < 2; ++round) {
    for (const auto& vector : stream_vectors("calls")) {
      SCOPED_TRACE(vector.dump());
      const std::string bytes = from_hex(vector.at("hex"));
      EXPECT_FALSE(stream::decode_cancel(bytes));
      ASSERT_TRUE(stream::decode_call(bytes, call));
      EXPECT_EQ(call.deadline_ms, vector.at("deadline_ms").get<std::uint64_t>());
      EXPECT_EQ(call.idempotency_key, vector.at("idempotency_key").get<std::string>());
      std::deque<std::string> storage;
      expect_equal(call.request, request_of(vector.at("request"), storage));
    }
  }
}

TEST(Stream, ARefusalHasTheIdIfThatIsReadable) {
  stream::Call call;
  for (const auto& vector : stream_vectors("calls_refused")) {
    SCOPED_TRACE(vector.dump());
    const auto decoded = stream::decode_call(from_hex(vector.at("hex")), call);
    ASSERT_FALSE(decoded);
    EXPECT_EQ(decoded.error().code, vector.at("error").get<Errc>());
    EXPECT_EQ(call.request.request_id, vector.at("request_id").get<std::uint64_t>());
  }
}

TEST(Stream, DecodesTheVectorsOfCancels) {
  for (const auto& vector : stream_vectors("cancels"))
    EXPECT_EQ(stream::decode_cancel(from_hex(vector.at("hex"))),
              vector.at("request_id").get<std::uint64_t>());
}

TEST(Stream, EncodesTheVectorsOfMessagesToTheClient) {
  for (const auto& vector : stream_vectors("to_client")) {
    std::string message;
    stream::append_stamp(message, vector.at("time_ms"), vector.at("topology_version"));
    for (const auto& reply : vector.at("replies")) stream::append_reply(message, reply_of(reply));
    EXPECT_EQ(to_hex(message), vector.at("hex").get<std::string>());
  }
}

TEST(Stream, FindsTheEndOfEveryKindOfValue) {
  for (const char* hex : {"00",
                          "ff",
                          "c0",
                          "c3",
                          "a161",
                          "90",
                          "92c091c2",
                          "81a16101",
                          "c40100",
                          "c5000100",
                          "c60000000100",
                          "c7010500",
                          "c800010500",
                          "c9000000010500",
                          "ca00000000",
                          "cb0000000000000000",
                          "cc00",
                          "cd0000",
                          "ce00000000",
                          "cf0000000000000000",
                          "d000",
                          "d30000000000000000",
                          "d40500",
                          "d6ff00000000",
                          "d90161",
                          "da000161",
                          "db0000000161",
                          "dc00020101",
                          "dd0000000101",
                          "de00010101",
                          "df000000010101"}) {
    const std::string value = from_hex(hex);
    EXPECT_EQ(stream::value_bytes(value + '\x01'), value.size()) << hex;
    for (std::size_t size = 0; size < value.size(); ++size)
      EXPECT_EQ(stream::value_bytes(value.substr(0, size)), 0U) << hex;
  }
}

}  // namespace
}  // namespace dkv::test
