#include "gateway/server/http/limits/spool_folder.hpp"

#include <algorithm>
#include <fcntl.h>
#include <sys/statvfs.h>

#include "gateway/server/http/limits/spool.hpp"

namespace dkv::http {

namespace {
/// The stores need the disk more than transfers do.
constexpr std::uint64_t kFreeSpaceDivisor = 4;
}  // namespace

std::unique_ptr<Spool> SpoolFolder::create(SenderId sender, std::size_t max_bytes, IfFull if_full) {
  struct statvfs disk {};
  if (::statvfs(path_.c_str(), &disk) != 0) return nullptr;
  bytes_->set_limit(std::uint64_t{disk.f_bavail} * disk.f_frsize / kFreeSpaceDivisor);
  if (max_bytes > bytes_->limit()) return nullptr;
  Descriptor file(::open(path_.c_str(), O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600));
  if (file.get() < 0) return nullptr;

  const std::lock_guard lock(mutex_);
  if (!make_available(*bytes_, sender, max_bytes, if_full) || !make_available(*files_, sender, 1, if_full))
    return nullptr;
  Claim& claim = claims_.emplace_front();
  claim.file = Reservation(files_, sender);
  claim.file.set(1);
  claim.bytes = Reservation(bytes_, sender);
  claim.bytes.set(max_bytes);
  return std::make_unique<Spool>(*this, claims_.begin(), std::move(file));
}

/// The limit falls as the spools fill the disk. It is then enough that the total does not grow.
bool SpoolFolder::make_available(Budget& budget, SenderId sender, std::size_t amount, IfFull if_full) {
  const std::uint64_t most = std::max(budget.limit(), budget.used());
  while (budget.used() + amount > most) {
    const SenderId holder = if_full == IfFull::revoke ? budget.who_gives_way(sender, amount) : 0;
    const auto newest = std::ranges::find_if(claims_, [holder](const Claim& claim) {
      return claim.is_revocable && claim.file.sender() == holder;
    });
    if (holder == 0 || newest == claims_.end()) return false;
    newest->is_revocable = false;
    newest->is_revoked = true;
    newest->file.release();
    newest->bytes.release();
    bytes_->note_refusal();
    on_revoke_();
  }
  return true;
}

void SpoolFolder::settle(Claim& claim, std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  claim.is_revocable = false;
  claim.bytes.set(bytes);
}

void SpoolFolder::remove(Claims::iterator claim) {
  const std::lock_guard lock(mutex_);
  claims_.erase(claim);
}

}  // namespace dkv::http
