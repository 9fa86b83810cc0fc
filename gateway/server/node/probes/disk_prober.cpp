#include "gateway/server/node/probes/disk_prober.hpp"

#include <array>
#include <fcntl.h>
#include <tuple>
#include <utility>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv {

PeriodicThread start_disk_prober(std::string file, std::shared_ptr<NodeVerdicts> verdicts,
                                 JobFailures::Log log) {
  const auto probe = [path = std::move(file), judge = std::move(verdicts)](const std::stop_token&) {
    constexpr std::size_t kProbedBytes = 4096;
    alignas(kProbedBytes) std::array<char, kProbedBytes> block{};
    judge->begin_read(runtime::boot_now());
    const Descriptor opened(::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
    if (opened.get() >= 0) std::ignore = ::pread(opened.get(), block.data(), block.size(), 0);
    judge->end_read();
    return PeriodicThread::Next::repeat;
  };
  return PeriodicThread({.name = "disk-probe", .pause = 1s}, std::move(log), probe);
}

}  // namespace dkv
