// Which answers are compressed. tests/system/test_gzip.py decodes them.
#include "gateway/server/http/server/compression.hpp"

#include <gtest/gtest.h>

#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

const std::string kAcceptsGzip = "Accept-Encoding: br, gzip\r\n";
const std::string kDemandsGzip = "Accept-Encoding: br, gzip, identity;q=0\r\n";

TEST(AcceptEncoding, GzipNeedsItsNameOrAStarWithAWeightAboveZero) {
  for (const char* header : {"gzip", "br, GZIP", "gzip ; q=0.001", "*", "*;q=0,gzip;q=1.0", ",,\tgzip"})
    EXPECT_TRUE(http::accepts_gzip(header)) << header;
  for (const char* header :
       {"", " ", "br", "notgzip", "gzip;q=0", "*, gzip; Q=0.000", "gzip;q=0,br;q=1", "*;q=0"})
    EXPECT_FALSE(http::accepts_gzip(header)) << header;
}

using Compression = ServerTest;

TEST_F(Compression, ACompressedFileHasAWeakTagAndNoRanges) {
  const Response plain = ask("GET", "/ui/style.css", "", "Accept-Encoding: br, gzip;q=0\r\n");
  EXPECT_EQ(plain.header("content-encoding"), "");
  const std::string weak = "W/" + plain.header("etag");
  const Response packed = ask("GET", "/ui/style.css", "", kAcceptsGzip + "Range: bytes=0-1\r\n");
  EXPECT_EQ(packed.status, 200);
  EXPECT_EQ(packed.header("content-encoding"), "gzip");
  EXPECT_EQ(packed.header("content-type"), plain.header("content-type"));
  EXPECT_EQ(packed.header("etag"), weak);
  EXPECT_EQ(ask("HEAD", "/ui/style.css", "", kAcceptsGzip).header("content-length"),
            packed.header("content-length"));
  const Response known = ask("GET", "/ui/style.css", "", kAcceptsGzip + "If-None-Match: " + weak + "\r\n");
  EXPECT_EQ(known.status, 304);
  EXPECT_EQ(known.header("etag"), weak);
  for (const Response* response : {&plain, &packed, &known})
    EXPECT_EQ(response->header("vary"), "Accept-Encoding");
}

TEST_F(Compression, APageIsCompressedOnDemandUnlessItIsTinyOrHugeOrForAnotherSite) {
  const auto encoding_of = [this](std::size_t bytes, const std::string& headers = "") {
    backend.page.items = {{"a", {Epoch{1}, Seq{2}}, std::string(bytes, 'v')}};
    const Response page = ask("GET", "/v1/kv", "", kDemandsGzip + headers);
    EXPECT_EQ(page.status, 200);
    return page.header("content-encoding");
  };
  EXPECT_EQ(encoding_of(100'000), "gzip");
  EXPECT_EQ(ask("GET", "/v1/kv", "", kAcceptsGzip).header("content-encoding"), "");
  EXPECT_EQ(encoding_of(1), "");
  EXPECT_EQ(encoding_of(2'200'000), "");
  EXPECT_EQ(encoding_of(5000, "Sec-Fetch-Site: same-origin\r\n"), "gzip");
  EXPECT_EQ(encoding_of(5000, "Sec-Fetch-Site: cross-site\r\n"), "");
}

using SecureCompression = SecureServerTest;

TEST_F(SecureCompression, StoredDataIsNotCompressedUnderTls) {
  backend.page.items = {{"a", {Epoch{1}, Seq{2}}, std::string(5000, 'v')}};
  auto client = connect_tls();
  for (const char* target : {"/v1/kv", "/ui/style.css"})
    client.send(request("GET", target, "", kDemandsGzip + bearer("admin")));
  EXPECT_GT(client.receive().body.size(), 5000U);
  EXPECT_EQ(client.receive().header("content-encoding"), "gzip");
}

}  // namespace
}  // namespace dkv::testing
