// What watches and waits make of a response that a proxy has rewritten.
#include "gateway/client/watches/http_reply.hpp"

#include <gtest/gtest.h>

#include "gateway/client/watches/http_requester.hpp"

namespace dkv::client {
namespace {

constexpr std::string_view kChunkedHead =
    "HTTP/1.1 200 OK\r\netag:W/\"7-3\"\r\ntransfer-encoding: Chunked\r\n\r\n";

TEST(HttpReply, DecodesChunksInPiecesOfAnySize) {
  const std::string bytes = std::string(kChunkedHead) + "3\r\na\r\n\r\nA ;x=y\r\n0123456789\r\n0\r\n\r\n";
  for (std::size_t size = 1; size <= bytes.size(); ++size) {
    HttpReply reply;
    for (std::size_t at = 0; at < bytes.size(); at += size) reply.take(bytes.substr(at, size));
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, "a\r\n0123456789");
    EXPECT_TRUE(reply.has_ended());
    EXPECT_EQ(version_in(reply.header("ETag")), (Position{Epoch{7}, Seq{3}}));
  }
}

TEST(HttpReply, EndsAtAnInvalidChunk) {
  for (const std::string& rest : {std::string("b\r\n"), std::string("\r\n-1\r\n"), std::string("\r\n1x\r\n"),
                                  "\r\n" + std::string(20, 'f') + "\r\n", std::string(100'000, '1')}) {
    HttpReply reply;
    reply.take(std::string(kChunkedHead) + "1\r\na" + rest + "1\r\nc\r\n");
    EXPECT_EQ(reply.body, "a");
    EXPECT_TRUE(reply.has_ended());
  }
}

}  // namespace
}  // namespace dkv::client
