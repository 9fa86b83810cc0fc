// `distrikv batch`: runs a batch in the JSON format of the HTTP API.
#include <algorithm>
#include <cstdio>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/common/json/batch.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

/// Over rpc, each operation is authorized alone, and perhaps by another node. So that one forbidden operation
/// refuses the whole batch as it does over HTTP, this first sends operations that need the same rights and
/// change nothing.
Result<void> check_rights(Client& client, const rpc::Request& batch) {
  constexpr Condition kNeverHolds{Condition::Kind::version, {Epoch{UINT64_MAX}, Seq{UINT64_MAX}}};
  std::vector<Operation> probes;
  for (const Operation& operation : batch.operations) {
    probes.push_back(writes(operation) ? Operation{OpCode::remove, operation.key, {}, false, kNeverHolds}
                                       : Operation{OpCode::get, operation.key, {}});
  }
  CallOptions call(batch.read);
  call.ack = batch.ack;
  call.most_value_bytes = 0;
  const auto results = client.execute(probes, call);
  const auto found = std::ranges::find(results, Errc::forbidden, &OperationResult::code);
  if (found == results.end()) return {};
  return Error{found->code, "operation " + std::to_string(found - results.begin()) + ": " + found->message +
                                "; nothing was written"};
}

std::vector<OperationResult> execute_batch(Client& client, const rpc::Request& batch, CallOptions call) {
  if (batch.atomic) return client.execute_request(batch, call.session);
  call.read = batch.read;
  call.ack = batch.ack;
  return client.execute(batch.operations, std::move(call));
}

class BatchCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "batch",
        .summary = "Run several operations, read as JSON from stdin",
        .details =
            "Input and output are those of POST /v1/batch (gateway/docs/http.md). With \"atomic\": true, the "
            "batch is a transaction on any keys (gateway/docs/transactions.md).",
        .examples = "echo '{\"operations\": [{\"op\": \"get\", \"key\": \"city\"}]}' | distrikv batch\n",
        .exit_codes =
            "0 success, 1 condition failed or lease ended, 2 usage error or invalid JSON, 3 cluster "
            "unavailable or outcome unknown"};
  }

  void declare(Usage& usage) override {
    settings_.declare_once(usage);
    settings_.declare_session(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    // As much as an HTTP door takes, and more: base64 is longer than what it stands for.
    const auto text = read_stdin(2 * kMaxRequestBytes);
    if (!text) return text.error();
    if (text->size() > 2 * kMaxRequestBytes)
      return Error{Errc::too_large, "the batch on stdin is too large; split it"};
    auto request = http::read_batch(*text);
    if (!request) return request.error();
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) -> Result<int> {
      if (!credentials_path(options).empty()) {
        if (const auto allowed = check_rights(client, *request); !allowed) return allowed.error();
      }
      http::set_once(*request, call.once);
      const auto results = execute_batch(client, *request, call);
      std::fputs(escape_json_controls(http::batch_json(request->operations, results)).c_str(), stdout);
      int code = kOk;
      for (const OperationResult& result : results) {
        // What was aborted says nothing of why.
        const bool is_reason = !is_answer(result.code) && result.code != Errc::aborted;
        if (is_reason) code = std::max(code, exit_code_of(result.code));
      }
      return code;
    });
  }

 private:
  CallSettings settings_;
};

}  // namespace

void add_batch_command(Commands& commands) { add<BatchCommand>(commands); }

}  // namespace dkv::cli
