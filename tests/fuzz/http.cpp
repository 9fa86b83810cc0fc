// What people write and what comes over HTTP.
#include "gateway/common/json/batch.hpp"
#include "gateway/common/json/batch_jobs.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/protocol/target.hpp"
#include "gateway/server/http/server/call_stream/call_reader.hpp"
#include "tests/fuzz/target.hpp"
#include "topology/codec.hpp"
#include "topology/endpoint.hpp"
#include "topology/toml.hpp"

namespace dkv::fuzz {
namespace {

using namespace dkv::http;

void toml(std::string_view bytes) {
  const auto topology = parse_topology(bytes, "fuzz.toml");
  if (!topology) {
    require(!topology.error().message.empty(), "a refusal says why");
    return;
  }
  require(decode_topology(encode(*topology)).has_value(), "a topology from a file can be told to others");
}

void endpoint(std::string_view bytes) {
  for (const auto& read : {read_endpoint(bytes), parse_endpoint(bytes)}) {
    if (!read) continue;
    const auto again = parse_endpoint(to_string(*read));
    require(again.has_value() && *again == *read, "an endpoint is the same once more");
  }
}

void http_target(std::string_view bytes) {
  const auto raw = percent_decode(percent_encode_path(bytes), false);
  require(raw.has_value() && *raw == bytes, "bytes are the same behind percent-encoding");
  const auto target = parse_target(bytes);
  if (!target) return;
  percent_decode(target->path, false);
  Parameters parameters;
  if (parameters.add(target->query, {"key", "value", "read", "ack", "ttl", "by"})) {
    for (const auto* name : {"key", "value", "read", "ack", "ttl", "by"}) parameters.find(name);
  }
  if (const auto scan = read_scan(*target)) {
    require(scan->limit >= 1 && scan->limit <= kMaxScanItems, "a page has a limit");
    range_of(*scan);
    require(scan->delimiter.size() <= kMaxKeyBytes, "a delimiter has a limit");
  }
  if (const auto removed = read_remove(*target))
    require(removed->options.cursor.size() <= kMaxKeyBytes + 1, "a cursor has a limit");
}

/// Whether bytes come at once or in two pieces, the same is read.
void http_head(std::string_view bytes) {
  HeadLimits limits;
  limits.line_bytes = 256;
  limits.head_bytes = 1024;
  limits.headers = 8;
  HeadScanner at_once(limits);
  const auto whole = at_once.scan(bytes);
  HeadScanner piecewise(limits);
  const auto half = piecewise.scan(bytes.substr(0, bytes.size() / 2));
  const auto* early = std::get_if<std::optional<std::size_t>>(&half);
  if (early != nullptr && !*early) {
    require(piecewise.scan(bytes).index() == whole.index(), "a head in pieces is judged as one in one piece");
  }
  const auto* length = std::get_if<std::optional<std::size_t>>(&whole);
  if (length == nullptr || !*length) return;
  require(**length <= bytes.size(), "a head ends where bytes are");
  const auto parsed = parse_head(bytes.substr(0, **length), limits);
  if (const auto* head = std::get_if<Head>(&parsed)) {
    require(head->content_length <= limits.body_bytes, "a body has a limit");
    http_target(Exact(head->target));
    write_condition(head->fields);
    read_condition(head->fields);
  }
}

/// The first line is If-Match, what follows is If-None-Match.
void http_conditions(std::string_view bytes) {
  const std::size_t end = bytes.find('\n');
  Fields fields;
  if (end != 0) fields.if_match = bytes.substr(0, end);
  if (end != std::string_view::npos) fields.if_none_match = bytes.substr(end + 1);
  write_condition(fields);
  fields.session = fields.if_match;
  fields.idempotency_key = fields.if_none_match;
  session_of(fields);
  if (const auto id = once_id(fields))
    require(!fields.idempotency_key || *id, "a name is none that means nothing");
  fields.if_match.reset();
  if (const auto read = read_condition(fields); read && !read->known.versions.empty()) {
    fields.if_none_match.reset();
    const std::string tag = etag(read->known.versions.front());
    fields.if_match = tag;
    const auto again = write_condition(fields);
    require(again.has_value() && again->version == read->known.versions.front(),
            "an ETag is the same once more");
  }
}

void http_batch(std::string_view bytes) {
  std::shared_ptr<BatchJobs> batch_jobs;
  const auto request = read_batch(bytes, &batch_jobs);
  if (!request) return;
  bool is_valid = true;
  for (const Operation& operation : request->operations) is_valid &= check(operation, 1024).has_value();
  std::uint64_t id = 0;
  if (is_valid)
    require(rpc::decode_request(rpc::encode(*request), id).has_value(),
            "a batch that is taken can be sent on");
  const std::vector<OperationResult> results(request->operations.size());
  batch_jobs ? batch_json(request->operations, results, *batch_jobs) : batch_json(request->operations, results);
}

/// The bytes are a queue's name, and a receipt.
void job_names(std::string_view bytes) {
  if (const auto receipt = jobs::Receipt::parse(bytes))
    require(receipt->text() == bytes && receipt->job.is_queued(), "a receipt has one spelling");
  const auto queue = jobs::Queue::named(bytes);
  if (!queue) return;
  const jobs::Receipt receipt{*queue, jobs::JobPath::make({}), {}};
  require(queue->key(receipt.job).size() <= kMaxKeyBytes, "a job's key fits");
  const auto again = jobs::Receipt::parse(receipt.text());
  require(again && again->queue.base() == queue->base(), "a receipt names its queue");
}

void stream_call(std::string_view bytes) {
  const std::size_t size = stream::value_bytes(bytes);
  require(size <= bytes.size(), "a value ends where bytes are");
  const bool is_cancel = stream::decode_cancel(bytes).has_value();
  stream::Call call;
  if (!stream::decode_call(bytes, call)) return;
  require(size == bytes.size() && !is_cancel, "a call is one value, and no cancel");
  const std::string encoded = rpc::encode(call.request);
  std::uint64_t id = 0;
  const auto again = rpc::decode_request(encoded, id);
  require(again && id != 0 && rpc::encode(*again) == encoded, "a call's request is the same once more");
}

/// The pongs, the calls and the close code of a stream whose bytes arrive in pieces of this size.
std::string read_stream(std::string_view bytes, std::size_t piece) {
  CallReader reader;
  std::string found;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    if (!reader.has_calls()) reader.clear();
    reader.add(Exact(bytes.substr(at, piece)), found);
  }
  while (reader.has_calls()) {
    const std::string_view call = reader.next_call();
    stream_call(Exact(call));
    found += call;
  }
  return found + std::to_string(std::to_underlying(reader.ending().value_or(CloseCode{})));
}

void stream_frames(std::string_view bytes) {
  const std::string at_once = read_stream(bytes, bytes.size());
  for (const std::size_t piece : {1U, 7U})
    require(read_stream(bytes, piece) == at_once, "a stream in pieces is read as one in one piece");
}

}  // namespace

const std::vector<Target> kHttp = {{"toml", toml},
                                   {"endpoint", endpoint},
                                   {"http_head", http_head},
                                   {"http_target", http_target},
                                   {"http_conditions", http_conditions},
                                   {"http_batch", http_batch},
                                   {"job_names", job_names},
                                   {"stream_call", stream_call},
                                   {"stream_frames", stream_frames}};

}  // namespace dkv::fuzz
