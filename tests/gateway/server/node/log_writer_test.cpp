// A call that waits for a stalled reader makes these tests hang. None measures time.
#include "gateway/server/node/log_writer.hpp"

#include <array>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <sys/ioctl.h>
#include <thread>
#include <unistd.h>
#include <vector>

#include "actors/runtime/descriptor.hpp"

namespace dkv {
namespace {

class LogWriterTest : public ::testing::Test {
 protected:
  using Kind = LogWriter::Kind;
  static constexpr LogWriter::Limits kPatient{.line_wait = std::chrono::hours{24},
                                              .flush_wait = std::chrono::hours{24}};
  /// For two ordinary lines of three bytes, and two more audit lines.
  static constexpr LogWriter::Limits kSmall{.line_wait = std::chrono::milliseconds{1},
                                            .flush_wait = std::chrono::milliseconds{1},
                                            .ordinary_bytes = 6,
                                            .audit_bytes = 12};

  LogWriterTest() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::pipe(ends.data()), 0);
    reader_ = Descriptor(ends[0]);
    output_ = Descriptor(ends[1]);
  }

  LogWriter& open(const LogWriter::Limits& limits) {
    return writer_.emplace(output_.get(), limits, [](const LogWriter::Dropped& dropped) {
      return "dropped " + std::to_string(dropped.lines) + " " + std::to_string(dropped.audit_lines) + "\n";
    });
  }

  void stall() {
    filler_.assign(static_cast<std::size_t>(::fcntl(output_.get(), F_GETPIPE_SZ)), '.');
    ASSERT_EQ(::write(output_.get(), filler_.data(), filler_.size()), std::ssize(filler_));
  }

  /// Waits for so many bytes after the filler.
  void expect_output(const std::string& expected) {
    std::string text(filler_.size() + expected.size(), '\0');
    for (std::size_t size = 0; size < text.size();) {
      const ssize_t count = ::read(reader_.get(), text.data() + size, text.size() - size);
      ASSERT_GT(count, 0);
      size += static_cast<std::size_t>(count);
    }
    EXPECT_EQ(text.substr(filler_.size()), expected);
    filler_.clear();
  }

  int unread_bytes() const {
    int bytes = 0;
    EXPECT_EQ(::ioctl(reader_.get(), FIONREAD, &bytes), 0);
    return bytes;
  }

  Descriptor output_;
  std::optional<LogWriter> writer_;
  Descriptor reader_;  // closed first, which frees a writer that is blocked
  std::string filler_;
};

TEST_F(LogWriterTest, WritesALineBeforeTheCallReturns) {
  LogWriter& writer = open(kPatient);
  writer.write("o0\n", Kind::ordinary);
  EXPECT_EQ(unread_bytes(), 3);
  writer.start();
  for (int lines = 2; lines < 200; ++lines) {
    writer.write("o1\n", Kind::ordinary);
    ASSERT_EQ(unread_bytes(), 3 * lines);
  }
}

TEST_F(LogWriterTest, KeepsTheLinesOfAllThreadsWhole) {
  constexpr int kThreads = 4;
  constexpr int kLines = 200;
  LogWriter& writer = open(kPatient);
  writer.start();
  std::vector<std::jthread> threads(kThreads);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&writer] {
      for (int line = 0; line < kLines; ++line) writer.write("line\n", Kind::ordinary);
    });
  }
  for (int line = 0; line < kThreads * kLines; ++line) expect_output("line\n");
  threads.clear();
  EXPECT_EQ(unread_bytes(), 0);
}

TEST_F(LogWriterTest, DropsAuditLinesLastAndReportsTheGapWhenTheReaderReturns) {
  LogWriter& writer = open(kSmall);
  writer.start();
  stall();
  for (const char* line : {"o1\n", "o2\n", "o3\n"}) writer.write(line, Kind::ordinary);
  for (const char* line : {"a1\n", "a2\n", "a3\n"}) writer.write(line, Kind::audit);
  writer.write("o4\n", Kind::ordinary);
  writer.flush();
  EXPECT_EQ(writer.dropped_lines(), 3U);
  expect_output("o1\no2\na1\na2\ndropped 3 1\n");
}

TEST_F(LogWriterTest, QueuesALineForAStalledReaderBeforeItsThreadStarts) {
  LogWriter& writer = open(kSmall);
  stall();
  writer.write("o1\n", Kind::ordinary);
  writer.start();
  expect_output("o1\n");
}

TEST_F(LogWriterTest, LosesNothingIfAnotherProcessMakesThePipeNonBlocking) {
  LogWriter& writer = open({});
  writer.start();
  stall();
  ASSERT_EQ(::fcntl(output_.get(), F_SETFL, O_NONBLOCK), 0);
  const std::string line = std::string(std::size_t{200} << 10, 'o') + "\n";
  writer.write(line, Kind::ordinary);
  expect_output(line);
}

TEST_F(LogWriterTest, CountsTheLinesThatFindNoReaderAndReportsThemToTheNext) {
  LogWriter& writer = open(kPatient);
  writer.start();
  reader_.close();
  writer.write("o1\n", Kind::ordinary);
  writer.write("a1\n", Kind::audit);
  EXPECT_EQ(writer.dropped_lines(), 2U);
  reader_ = Descriptor(::open(("/proc/self/fd/" + std::to_string(output_.get())).c_str(), O_RDONLY));
  writer.write("o2\n", Kind::ordinary);
  expect_output("o2\ndropped 2 1\n");
}

}  // namespace
}  // namespace dkv
