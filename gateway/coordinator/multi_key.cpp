#include "gateway/coordinator/multi_key.hpp"

#include "gateway/remove_all.hpp"

namespace dkv {

std::vector<OperationResult> execute_batch(Backend& backend, rpc::Request batch,
                                           const std::shared_ptr<Session>& session,
                                           std::chrono::milliseconds timeout) {
  batch.session = session;
  rpc::Reply reply = send_and_wait(backend, std::move(batch), timeout, Scope::cluster);
  if (session && reply.session) session->take(*reply.session);
  return std::get<std::vector<OperationResult>>(std::move(reply.body));
}

Result<RemovedKeys> delete_range(Backend& backend, const RemoveOptions& range, AckMode ack,
                                 const std::shared_ptr<Session>& session, std::chrono::milliseconds timeout) {
  return remove_all(
      range, std::chrono::steady_clock::now() + timeout / 2,
      [&](const ScanOptions& page) { return backend.scan(page); },
      [&](const std::vector<Operation>& deletes) {
        rpc::Request batch;
        batch.ack = ack;
        batch.operations = deletes;
        return execute_batch(backend, std::move(batch), session, timeout);
      });
}

}  // namespace dkv
