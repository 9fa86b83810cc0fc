#include "gateway/node/probes/disk_prober.hpp"

#include <array>
#include <fcntl.h>
#include <pthread.h>
#include <tuple>
#include <utility>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "gateway/node/probes/interruptible_sleep.hpp"

namespace dkv {

std::jthread start_disk_prober(std::string file, std::shared_ptr<NodeVerdicts> verdicts) {
  return std::jthread([path = std::move(file), judge = std::move(verdicts)](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), "disk-probe");
    constexpr std::size_t kProbedBytes = 4096;
    alignas(kProbedBytes) std::array<char, kProbedBytes> block{};
    while (sleep_unless_stopped(1s, stop)) {
      judge->begin_read(runtime::boot_now());
      const Descriptor opened(::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
      if (opened.get() >= 0) std::ignore = ::pread(opened.get(), block.data(), block.size(), 0);
      judge->end_read();
    }
  });
}

}  // namespace dkv
