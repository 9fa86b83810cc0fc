// The C library prints random times, and the parser must read them back. DISTRIKV_SEED selects other times.
#include "gateway/text/time_text.hpp"

#include <array>
#include <cstdlib>
#include <ctime>
#include <gtest/gtest.h>
#include <random>

#include "gateway/text/expiry_text.hpp"

namespace dkv {
namespace {

constexpr std::int64_t kTestNowMs = 1'782'909'000'000;  // 2026-07-01T12:30:00Z
constexpr TimeContext kTypedLocally{kTestNowMs, true, true};
constexpr TimeContext kSentToANode{kTestNowMs};

/// These rules need no tz database.
constexpr const char* kBerlin = "CET-1CEST,M3.5.0,M10.5.0/3";
constexpr std::array kTestZones{"UTC0",
                                kBerlin,
                                "GMT0BST,M3.5.0/1,M10.5.0",
                                "PST8PDT,M3.2.0,M11.1.0",
                                "NST3:30NDT,M3.2.0,M11.1.0",
                                "ACST-9:30ACDT,M10.1.0,M4.1.0/3",
                                "IST-5:30",
                                "CST-8",
                                "CST6CDT,M3.2.0,M11.1.0",
                                "<+0545>-5:45",
                                "<-03>3"};
constexpr std::array kZonedForms{"%a %b %e %T %Z %Y",  // date, in several locales
                                 "%a %b %e %r %Z %Y",
                                 "%a %d %b %Y %r %Z",
                                 "%a %e %b %T %Z %Y",
                                 "%a, %d %b %Y %T %z",                         // date -R
                                 "%FT%T,000000000%z",                          // date -Ins
                                 "%a %b %e %T %Y %z",                          // git
                                 "%a %F %T %Z",                                // systemd
                                 "%F %T.000 %Z",                               // PostgreSQL
                                 "%F %T.000012 %z %Z m=+0.000012",             // Go
                                 "%a %b %d %Y %T GMT%z (Some Standard Time)",  // JavaScript
                                 "%FT%T%z[Some/Place]",                        // Java
                                 "[%d/%b/%Y:%T %z]",                           // nginx
                                 "%Y%m%dT%H%M%S%z",
                                 "%A, %B %d, %Y at %I:%M:%S\u202f%p %Z\n",
                                 "@%s"};

class TimeText : public ::testing::Test {
 protected:
  void TearDown() override { set_zone("UTC0"); }

  static void set_zone(const char* rule) {
    ::setenv("TZ", rule, 1);
    ::tzset();
  }
  static std::string printed(std::time_t time, const char* form) {
    std::tm fields{};
    std::array<char, 128> text{};
    return {text.data(), std::strftime(text.data(), text.size(), form, ::localtime_r(&time, &fields))};
  }
  /// Unix milliseconds, or the error.
  static std::string read(const std::string& text, const TimeContext& context = kTypedLocally) {
    const auto time = parse_time(text, context);
    return !time ? time.error().message : *time ? std::to_string(**time) : "no time";
  }
  static bool says(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

  std::time_t random_time() { return static_cast<std::time_t>(1'000'000'000 + random_() % 3'000'000'000); }
  const char* one_of(const auto& choices) { return choices[random_() % choices.size()]; }

  const char* seed_ = std::getenv("DISTRIKV_SEED");
  std::mt19937_64 random_{seed_ == nullptr ? 1 : std::strtoull(seed_, nullptr, 10)};
};

TEST_F(TimeText, ReadsWhatProgramsPrintOrNamesTheAmbiguity) {
  for (int round = 0; round < 10'000; ++round) {
    set_zone(one_of(kTestZones));
    const std::time_t time = random_time();
    const std::string expected = std::to_string(time * 1000);
    const std::string text = printed(time, one_of(kZonedForms));
    ASSERT_EQ(read(text), expected) << text;
    const std::string local =
        read(printed(time, one_of(std::array{"%F %T", "%c", "%Y/%m/%d %r", "%s", "%s000000"})));
    ASSERT_TRUE(local == expected || says(local, "occurs twice")) << text << ": " << local;

    set_zone(one_of(kTestZones));
    const std::string remote = read(text, kSentToANode);
    const bool is_ambiguous = (says(text, " IST") || says(text, " CST")) && !says(text, "m=");
    ASSERT_TRUE(is_ambiguous ? says(remote, "several meanings") : remote == expected)
        << text << ": " << remote;
  }
}

TEST_F(TimeText, TheZoneOfANodeNeverMattersEvenForMistypedText) {
  for (int round = 0; round < 10'000; ++round) {
    std::string text = printed(random_time(), one_of(kZonedForms));
    const std::size_t at = random_() % text.size();
    const std::size_t removed = random_() % 6;
    text.replace(at, removed,
                 one_of(std::array{"", " ", "9", ":", "-", "(", "\xff", "99999999999999999999"}));
    const std::string here = read(text, kSentToANode);
    set_zone(one_of(kTestZones));
    ASSERT_EQ(read(text, kSentToANode), here);
  }
}

TEST_F(TimeText, FillsInWhatALogLeavesOut) {
  set_zone(kBerlin);
  for (const char* text : {"14:30", "today 2:30pm", "Jul 01 14:30:00", "2026-07-01 14:30 CEST", "21:30 JST"})
    EXPECT_EQ(read(text), std::to_string(kTestNowMs)) << text;
  EXPECT_EQ(read("Dec 31 23:00:00"), "1767218400000");
  EXPECT_EQ(read("2021-10-31 02:30 CEST"), "1635640200000");
  EXPECT_EQ(read("2021-10-31 02:30 CET"), "1635643800000");
}

TEST_F(TimeText, NeverGuesses) {
  set_zone(kBerlin);
  for (const auto& [text, why] : {std::pair{"2026-07-01 14:30 CET", "another abbreviation"},
                                  {"2026-07-01 14:30 IST", "several meanings"},
                                  {"7/1/2026, 2:30:00 PM", "order of day and month"},
                                  {"2026-02-30 10:00 CET", "does not exist"},
                                  {"2026-07-01 14:30:75", "does not exist"},
                                  {"2026-07-01 14:30 UTC +2", "no time"},
                                  {"2026-07-01 14:30 CET+1", "no time"},
                                  {"2026-07-01 14:3", "no time"},
                                  {"20260701143000", "no time"},
                                  {"Monday 14:30", "no time"}})
    EXPECT_TRUE(says(read(text), why)) << text << ": " << read(text);
}

TEST_F(TimeText, ATimeOfDayAfterADashIsNotTakenForAnOffset) {
  for (const char* text :
       {"2026-06-29-14:30", "2026-06-29-09:30", "2026-06-29-0930", "29-Jun-2026-14", "yesterday-14:30"})
    EXPECT_TRUE(says(read(text), "put T or a space")) << text << ": " << read(text);
  EXPECT_TRUE(says(read("2026-06-29-14:30", kSentToANode), "put T or a space"));
  EXPECT_EQ(read("2026-06-29-05:00", kSentToANode), "1782709200000");
  for (const char* text : {"2026-06-29 -05:00", "2026-06-29T00:00-05:00"})
    EXPECT_EQ(read(text), "1782709200000") << text;
}

TEST_F(TimeText, AnExpiryIsNeverLocalByDefault) {
  set_zone("IST-5:30");
  const auto expiry = [](const char* text) { return read_expiry(text, kTestNowMs / 1000, true); };
  for (const char* text :
       {"2100-01-01", "2100-1-1T0:0:0Z", "2100-01-01T00:00:00.999Z", "2099-12-31T23:59:60Z",
        "2100-01-01T05:00:00 +05", "2100-01-01 05:30 IST", "@4102444800"})
    EXPECT_EQ(*expiry(text), 4'102'444'800U) << text;
  for (const auto& [text, why] :
       {std::pair{"2100-01-01 00:00", "no time zone"}, {"Dec 1", "year"}, {"4102444800", "@"}})
    EXPECT_TRUE(says(expiry(text).error().message, why)) << text;
}

}  // namespace
}  // namespace dkv
