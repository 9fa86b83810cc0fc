#include "gateway/common/folder/clock_files.hpp"

#include <chrono>
#include <filesystem>
#include <sstream>

#include "actors/runtime/zmq/shared.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {

using std::chrono::milliseconds;

milliseconds to_ms(Duration time) { return std::chrono::duration_cast<milliseconds>(time); }

/// "BOOT STEADY SYSTEM SHARD", times in milliseconds.
std::string encode(const KeptTime& kept) {
  std::ostringstream text;
  text << kept.machine.boot << ' ' << to_ms(kept.machine.steady.time_since_epoch()).count() << ' '
       << to_ms(kept.machine.system).count() << ' ' << to_ms(kept.shard).count() << '\n';
  return text.str();
}

std::optional<KeptTime> decode(const std::string& text) {
  std::istringstream in(text);
  std::string boot;
  milliseconds::rep steady = 0;
  milliseconds::rep system = 0;
  milliseconds::rep shard = 0;
  if (!(in >> boot >> steady >> system >> shard)) return std::nullopt;
  // Larger values would overflow in nanoseconds.
  constexpr milliseconds::rep kMost = std::chrono::duration_cast<milliseconds>(Duration::max()).count() / 2;
  for (const milliseconds::rep time : {steady, system, shard}) {
    if (time > kMost || time < -kMost) return std::nullopt;
  }
  KeptTime kept{{boot, TimePoint{} + milliseconds(steady), milliseconds(system)}, milliseconds(shard)};
  // A stream also reads damaged text, such as fields that have changed places. No release has written that.
  if (encode(kept) != text) return std::nullopt;
  return kept;
}

std::string boot_id() {
  const std::string text = text_or_empty("/proc/sys/kernel/random/boot_id");
  return text.substr(0, text.find('\n'));
}

}  // namespace

// A rewrite changes all three times.
const FileFormat kClockFormat{
    .is_valid = [](std::string_view text) { return decode(std::string(text)).has_value(); },
    .is_rewrite =
        [](std::string_view text, std::string_view before) {
          const auto now = decode(std::string(text));
          const auto then = decode(std::string(before));
          return now && then && differing_bytes(text, before) > 1 && now->shard != then->shard &&
                 now->machine.steady != then->machine.steady && now->machine.system != then->machine.system;
        }};

MachineTime machine_time() {
  static const std::string kBoot = boot_id();
  return {kBoot, runtime::boot_now(), std::chrono::system_clock::now().time_since_epoch()};
}

void hand_down_clock(const std::string& from, const std::vector<std::string>& files) {
  const auto text = read_small_file(from);
  if (!text || !*text) return;
  for (const std::string& file : files) {
    const auto own = read_small_file(file);
    if (own && !*own) static_cast<void>(write_protected(file, **text));  // a shard may have no folder yet
  }
  std::error_code ignored;
  std::filesystem::remove(from, ignored);
}

std::shared_ptr<ShardClock> ClockFiles::open(std::string file, std::function<void()> wake) {
  const auto found = read_protected(file, kClockFormat);
  auto last = found && found->text ? decode(*found->text) : std::nullopt;
  auto clock = std::make_shared<ShardClock>(last, machine_time(), std::move(wake));
  all_.push_back({std::move(file), clock, std::move(last)});
  return clock;
}

void ClockFiles::forget(const std::string& file) {
  std::erase_if(all_, [&](const Kept& one) { return one.file == file; });
}

void ClockFiles::keep() {
  const MachineTime now = machine_time();
  for (Kept& one : all_) {
    const auto next = one.clock->to_keep(one.last, now);
    if (!next) continue;
    if (write_protected(one.file, encode(*next))) one.last = next;
    one.clock->note_saved();  // even after a failure, so that a full disk delays no failover
  }
}

void ClockFiles::keep_all() {
  for (Kept& one : all_) one.last.reset();
  keep();
}

}  // namespace dkv
