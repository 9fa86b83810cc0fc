#include "messages/content_type.hpp"

#include <gtest/gtest.h>
#include <set>

#include "messages/limits.hpp"

namespace dkv {
namespace {

TEST(ContentType, IsATypeWithParametersInPrintableAsciiOrQuotedUtf8) {
  for (const std::string good :
       {"text/html", "text/html; charset=utf-8", "text/html;charset=\"utf-8\"", "application/vnd.api+json",
        "image/svg+xml ; a=b", "text/html\t;\ta=b", "a/b; name=\"\xc3\xa4\""})
    EXPECT_TRUE(is_content_type(good)) << good;
  EXPECT_TRUE(is_content_type("a/" + std::string(kMaxContentTypeBytes - 2, 'b')));
  EXPECT_FALSE(is_content_type("a/" + std::string(kMaxContentTypeBytes - 1, 'b')));
  for (const std::string bad :
       {"", "text", "text/", "/html", "text html", "text/html charset=utf-8", " a/b", "te xt/html",
        "text/html, text/plain", "a/b; n=\"\xe4\"", "a/b; n=\"\xed\xa0\x80\"", "a/b; n=\"\xc0\xaf\"",
        "text/html\r\nX: y", "text/html; name=\xc3\xa4", "text/html;\x7f", "text//html"})
    EXPECT_FALSE(is_content_type(bad)) << bad;
  EXPECT_FALSE(is_content_type(std::string_view("a/b;\0", 5)));
}

TEST(ContentType, HasOnlyTheBytesOfTokensInItsTypeAndSubtype) {
  constexpr std::string_view kOfTokens =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~";
  for (int byte = 0; byte < 256; ++byte) {
    const char c = static_cast<char>(byte);
    const bool is_allowed = kOfTokens.find(c) != std::string_view::npos;
    EXPECT_EQ(is_token(std::string{c}), is_allowed) << byte;
    EXPECT_EQ(is_content_type(std::string{'a', c, '/', 'b'}), is_allowed) << byte;
    EXPECT_EQ(is_content_type(std::string{'a', '/', c, 'b'}), is_allowed) << byte;
    EXPECT_EQ(is_content_type(std::string{'a', '/', 'b', c}), is_allowed || c == ' ' || c == '\t' || c == ';')
        << byte;
  }
}

Operation put(std::string_view key, std::string_view type) {
  Operation operation{OpCode::put, key, "v"};
  operation.content_type = type;
  return operation;
}
Operation get(std::string_view key, bool tells_type) {
  Operation operation{OpCode::get, key, {}};
  operation.tells_type = tells_type;
  return operation;
}

TEST(ContentType, TravelsAsAnOperationThatOlderNodesRefuse) {
  std::vector<Operation> operations = {put("a", ""), put("b", "text/html"), get("c", true), get("d", false),
                                       put("e", "text/css")};
  operations[1].number = 8;
  const TypedPlaces typed = part_types(operations);
  EXPECT_EQ(typed, (TypedPlaces{1, 2, 4}));
  ASSERT_EQ(operations.size(), 8U);
  for (const std::size_t i : {2U, 4U, 7U}) {
    EXPECT_EQ(check(operations[i], kMaxValueBytes).error().code, Errc::bad_request);
    EXPECT_EQ(operations[i].code, operations[i - 1].code);
    EXPECT_EQ(operations[i].number, operations[i - 1].number);
  }
  EXPECT_EQ(join_types(operations), typed);
  ASSERT_EQ(operations.size(), 5U);
  EXPECT_EQ(operations[0].content_type, "");
  EXPECT_EQ(operations[1].content_type, "text/html");
  EXPECT_EQ(operations[1].value, "v");
  EXPECT_TRUE(operations[2].tells_type);
  EXPECT_FALSE(operations[3].tells_type);
  EXPECT_EQ(operations[4].key, "e");
  EXPECT_EQ(operations[4].content_type, "text/css");
}

TEST(ContentType, WhatBelongsToNoOperationIsRefused) {
  std::vector<Operation> parted = {put("a", "text/html")};
  part_types(parted);
  const Operation of_type = parted[1];
  std::vector<Operation> stray = {of_type, get("a", false), of_type, parted[0], of_type, of_type};
  EXPECT_EQ(join_types(stray), TypedPlaces{3});
  ASSERT_EQ(stray.size(), 5U);
  for (const std::size_t i : {0U, 2U, 4U})
    EXPECT_EQ(check(stray[i], kMaxValueBytes).error().code, Errc::bad_request);
}

TEST(ContentType, ResultsAreTakenApartAndPutTogetherLikewise) {
  const TypedPlaces typed = {0, 2};
  OperationResult html;
  html.value = "<p>";
  html.version = {Epoch{1}, Seq{2}};
  html.content_type = std::make_shared<const std::string>("text/html");
  OperationResult plain;
  plain.value = "plain";
  std::vector<OperationResult> results = {html, plain, OperationResult::failed(Errc::overloaded, "busy")};
  part_types(results, typed);
  ASSERT_EQ(results.size(), 5U);
  EXPECT_EQ(results[1].value, "text/html");
  EXPECT_EQ(results[4].code, Errc::overloaded);
  for (OperationResult& result : results) result.content_type.reset();  // it goes in no message
  join_types(results, typed);
  ASSERT_EQ(results.size(), 3U);
  EXPECT_EQ(*results[0].content_type, "text/html");
  EXPECT_EQ(results[0].value, "<p>");
  EXPECT_EQ(results[1].value, "plain");
  EXPECT_EQ(results[2].code, Errc::overloaded);
}

TEST(ContentType, AnOlderNodeAnswersWithoutIt) {
  OperationResult found;
  found.value = "v";
  std::vector<OperationResult> results = {found, OperationResult::failed(Errc::bad_request, "reserved")};
  join_types(results, {0});
  ASSERT_EQ(results.size(), 1U);
  EXPECT_EQ(results[0].value, "v");
  EXPECT_EQ(results[0].content_type, nullptr);
}

}  // namespace
}  // namespace dkv
