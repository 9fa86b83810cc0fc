#include "messages/rpc.hpp"

#include <algorithm>

#include "messages/codec/pack.hpp"
#include "messages/codec/pack_founders.hpp"
#include "messages/codec/pack_operation.hpp"
#include "messages/codec/pack_position.hpp"
#include "messages/codec/pack_status.hpp"
#include "messages/codec/pack_user.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/content_type.hpp"
#include "messages/limits.hpp"

namespace dkv::rpc {

namespace {

constexpr std::size_t kEnvelopeFields = 6;
constexpr std::size_t kReplyFields = 4;
// What a session may name; each takes a token for its array and three for its numbers.
constexpr std::size_t kMaxSessionShards = 4096;
constexpr std::size_t kMaxSessionTokens = 3 + 4 * kMaxSessionShards;
// Envelope, body head, and per operation an array of at most six, with a condition of three and a time to
// live of two in it, and the offset of its number.
constexpr std::size_t kMaxRequestTokens = 16 + 13 * kMaxOperations + kMaxSessionTokens;
constexpr std::size_t kMaxReplyTokens = 64 + 8 * kMaxOperations + kMaxSessionTokens;
static_assert(kMaxScanItems <= kMaxOperations);
// What an envelope takes, and the numbers beside an operation's or a result's bytes: to ask for memory once.
constexpr std::size_t kMostEnvelopeBytes = 64;
constexpr std::size_t kMostNumbersBytes = 48;

std::size_t most_bytes(const std::vector<OperationResult>& results) {
  std::size_t most = kMostEnvelopeBytes;
  for (const OperationResult& result : results)
    most += kMostNumbersBytes + result.value.size() + result.message.size();
  return most;
}
std::size_t most_bytes(const ScanReply& page) {
  std::size_t most = kMostEnvelopeBytes + kMaxKeyBytes;
  for (const ScanItem& item : page.items)
    most += kMostNumbersBytes + item.key.size() + item.value.size() + item.content_type.size();
  return most;
}
std::size_t most_bytes(const MaintenanceReply& reply) { return kMostEnvelopeBytes + reply.answer.size(); }
std::size_t most_bytes(const auto&) { return kMostEnvelopeBytes; }

void pack_body(Packer& out, const Error& error) {
  out.array(2).uint(static_cast<std::uint64_t>(error.code)).text(error.message);
}

void pack_body(Packer& out, const std::vector<OperationResult>& results) {
  out.array(results.size());
  for (const OperationResult& result : results) pack_result(out, result);
}

void pack_body(Packer& out, const TopologyReply& topology) {
  out.array(topology.founders ? 3 : 2).uint(topology.version).bytes(topology.encoded);
  if (topology.founders) pack_founders(out, *topology.founders);
}

void pack_body(Packer& out, const NodeStatus& status) { pack_status(out, status); }

void pack_body(Packer& out, const ReleaseReply&) { out.array(0); }

void pack_body(Packer& out, const ControlReply& reply) { out.array(1).text(reply.text); }

void pack_body(Packer& out, const MaintenanceReply& reply) { out.array(1).bytes(reply.answer); }

void pack_body(Packer& out, const ScanReply& page) {
  if (page.moved) return pack_moved(out, page.moved);
  out.array(4).uint(static_cast<std::uint64_t>(Errc::ok)).boolean(page.ended).bytes(page.next);
  out.array(page.items.size());
  for (const ScanItem& item : page.items) {
    const bool has_type = !item.content_type.empty();
    out.array(has_type ? 6 : item.ttl_ms != 0 ? 5 : 4).bytes(item.key);
    pack_position(out, item.version);
    out.bytes(item.value);
    if (has_type || item.ttl_ms != 0) out.uint(item.ttl_ms);
    if (has_type) out.text(item.content_type);
  }
}

ScanItem read_item(Unpacker& in) {
  ScanItem item;
  const std::size_t fields = in.array();
  if (fields < 4 || fields > 6) in.fail();
  item.key = std::string(in.bytes(kMaxKeyBytes));
  item.version = read_position(in);
  item.value = std::string(in.bytes(kMaxValueBytes));
  if (fields >= 5) item.ttl_ms = in.uint();
  if (fields == 6) item.content_type = std::string(in.bytes(kMaxContentTypeBytes));
  return item;
}

ScanReply read_page(Unpacker& in) {
  ScanReply page;
  const std::size_t fields = in.array();
  const auto code = static_cast<Errc>(in.uint(UINT16_MAX));
  if (code == Errc::moved) {
    if (fields != 7) in.fail();
    page.moved = read_moved(in);
    return page;
  }
  if (code != Errc::ok || fields != 4) in.fail();
  page.ended = in.boolean();
  page.next = std::string(in.bytes(kMaxKeyBytes + 1));
  const std::size_t count = in.array();
  if (count > kMaxScanItems || page.ended != page.next.empty()) in.fail();
  for (std::size_t i = 0; i < count && in.ok(); ++i) page.items.push_back(read_item(in));
  return page;
}

Type type_of(const Error&) { return Type::error; }
Type type_of(const std::vector<OperationResult>&) { return Type::operations; }
Type type_of(const TopologyReply&) { return Type::topology; }
Type type_of(const NodeStatus&) { return Type::status; }
Type type_of(const ControlReply&) { return Type::control; }
Type type_of(const ScanReply&) { return Type::scan; }
Type type_of(const MaintenanceReply&) { return Type::maintenance; }
Type type_of(const ReleaseReply&) { return Type::release; }

/// Version and, wherever possible, the id: the part that may never change between versions.
/// `has_session`: there is one more field than need be.
Result<void> read_envelope(Unpacker& in, std::size_t fields, std::uint64_t& request_id, Type& type,
                           bool& has_session) {
  const auto version = in.uint_at(0);
  const auto id = in.uint_at(2);
  request_id = id.value_or(0);
  if (version && id && *version != kVersion) {
    return Error{Errc::wrong_version,
                 "protocol version " + std::to_string(*version) + " is not supported; use version 1"};
  }
  const std::size_t count = in.array();
  in.uint();
  const std::uint64_t type_number = in.uint();
  in.uint();
  if (!in.ok()) {
    return Error{Errc::bad_request,
                 "the message is not valid msgpack, lacks the rpc envelope, or contains an unsupported type: "
                 "a map, a nil, "
                 "a float, a negative number or an extension"};
  }
  has_session = count == fields + 1;
  if ((count != fields && !has_session) || type_number > static_cast<std::uint64_t>(kLastType)) {
    return Error{Errc::bad_request, "the rpc envelope has an unknown type or a wrong number of fields"};
  }
  type = static_cast<Type>(type_number);
  return {};
}

bool may_have_session(Type type) { return type == Type::operations || type == Type::scan; }

std::shared_ptr<const Session> read_session(Unpacker& in, Type type) {
  auto session = std::make_shared<Session>();
  if (!may_have_session(type)) in.fail();
  in.array(2);
  session->topology_version = in.uint();
  const std::size_t shards = in.array();
  if (shards > kMaxSessionShards) in.fail();
  for (std::size_t i = 0; i < shards && in.ok(); ++i) {
    in.array(3);
    const ShardId shard{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
    // Ascending: each once.
    if (i > 0 && shard <= session->seen.back().first) in.fail();
    session->seen.emplace_back(shard, read_position(in));
  }
  return session;
}

void pack_session(Packer& out, const Session& session) {
  out.array(2).uint(session.topology_version).array(session.seen.size());
  for (const auto& [shard, position] : session.seen) {
    out.array(3).uint(shard.value);
    pack_position(out, position);
  }
}

/// The least of the operations' numbers; 0 where they have none.
std::uint64_t first_number(const std::vector<Operation>& operations) {
  if (operations.empty() || operations.front().number == 0) return 0;
  const auto least = std::min_element(operations.begin(), operations.end(),
                                      [](const auto& a, const auto& b) { return a.number < b.number; });
  return least->number;
}
bool are_in_a_row(const std::vector<Operation>& operations) {
  for (std::size_t i = 0; i < operations.size(); ++i) {
    if (operations[i].number != operations.front().number + i) return false;
  }
  return true;
}

void read_numbers(Unpacker& in, Request& request, bool are_listed) {
  const bool are_used = request.number != 0 && !request.atomic;
  if (are_listed && (!are_used || in.array() != request.operations.size())) in.fail();
  if (!are_used) return;
  for (std::size_t i = 0; i < request.operations.size() && in.ok(); ++i) {
    const std::uint64_t offset = are_listed ? in.uint() : i;
    if (offset > UINT64_MAX - request.number) in.fail();
    request.operations[i].number = request.number + offset;
  }
  request.number = 0;
}

void read_operations(Unpacker& in, Request& request) {
  const std::size_t fields = in.array();
  if (fields < 3 || fields > 5) in.fail();
  request.read = static_cast<ReadMode>(in.uint(static_cast<std::uint64_t>(ReadMode::replica)));
  request.ack = static_cast<AckMode>(in.uint(static_cast<std::uint64_t>(AckMode::local)));
  const std::size_t count = in.array();
  if (count == 0 || count > kMaxOperations) in.fail();
  if (!in.ok()) return;
  request.operations.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) request.operations.push_back(read_operation(in));
  if (fields > 3) request.atomic = in.boolean();
  read_numbers(in, request, fields == 5);
}

/// `first`: the least of their numbers.
void pack_operations(Packer& out, const Request& request, std::uint64_t first) {
  const bool are_listed = first != 0 && !are_in_a_row(request.operations);
  out.array(are_listed ? 5 : request.atomic ? 4 : 3);
  out.uint(static_cast<std::uint64_t>(request.read)).uint(static_cast<std::uint64_t>(request.ack));
  out.array(request.operations.size());
  for (const Operation& operation : request.operations) pack_operation(out, operation);
  if (request.atomic || are_listed) out.boolean(request.atomic);
  if (!are_listed) return;
  out.array(request.operations.size());
  for (const Operation& operation : request.operations) out.uint(operation.number - first);
}

/// Which of its names a request must have.
bool is_complete(const Control& control) {
  const bool has_shard = !control.shard.empty();
  const bool has_node = !control.node.empty();
  switch (control.action) {
    case ControlAction::hand_over:
      return has_shard;
    case ControlAction::promote:  // it loses what only others have: so it names who is meant
    case ControlAction::promote_without_missing:
    case ControlAction::add_copy:
    case ControlAction::remove_copy:
      return has_shard && has_node;
    case ControlAction::add_node:
    case ControlAction::move_node:
      return has_node && (control.names.size() == kNodeAddresses ||
                          control.names.size() == kNodeAddresses + 1);  // with a zone
    case ControlAction::remove_node:
    case ControlAction::set_zone:
      return has_node;
    case ControlAction::give_keepers:
      return !control.names.empty();
    case ControlAction::add_shard:
    case ControlAction::remove_shard:
    case ControlAction::weigh_shard:
      return has_shard;
    case ControlAction::rebalance:
    case ControlAction::await_moves:
    case ControlAction::limit_moves:
    case ControlAction::stop_moves:
    case ControlAction::raise_epochs:
    case ControlAction::set_min_in_sync:
      return true;
    case ControlAction::add_user:
    case ControlAction::grant:
    case ControlAction::revoke:
    case ControlAction::rotate_token:
    case ControlAction::remove_user:
      return !control.user.name.empty() && !has_shard && !has_node;
  }
  return false;
}

std::size_t control_fields(ControlAction action) {
  return concerns_users(action) ? 7 : concerns_layout(action) ? 6 : 3;
}

void read_control(Unpacker& in, Request& request) {
  auto control = std::make_shared<Control>();
  const std::size_t fields = in.array();
  control->action = static_cast<ControlAction>(in.uint(static_cast<std::uint64_t>(kLastControlAction)));
  control->shard = std::string(in.bytes(kMaxWireNameBytes));
  control->node = std::string(in.bytes(kMaxWireNameBytes));
  if (fields != control_fields(control->action)) in.fail();
  if (in.ok() && fields >= 6) {
    const std::size_t names = in.array();
    if (names > kMaxControlNames) in.fail();
    for (std::size_t i = 0; i < names && in.ok(); ++i)
      control->names.emplace_back(in.bytes(kMaxAddressBytes));
    control->amount = in.uint();
    control->only_tells = in.boolean();
  }
  if (fields == 7) control->user = unpack_user(in);
  if (!is_complete(*control)) in.fail();
  request.control = std::move(control);
}

void read_scan(Unpacker& in, Request& request) {
  auto scan = std::make_shared<Scan>();
  const std::size_t fields = in.array();
  scan->checks_coverage = fields == 10;
  if (fields != 7 && fields != 9 && !scan->checks_coverage) in.fail();
  request.read = static_cast<ReadMode>(in.uint(static_cast<std::uint64_t>(ReadMode::replica)));
  scan->shard = ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  // One byte more than a key: the next one of the longest.
  scan->from = std::string(in.bytes(kMaxKeyBytes + 1));
  scan->to = std::string(in.bytes(kMaxKeyBytes + 1));
  scan->down = in.boolean();
  scan->keys_only = in.boolean();
  scan->limit = in.uint(kMaxScanItems);
  if (scan->limit == 0) in.fail();
  if (fields >= 9) {
    scan->grouping.from = in.uint(kMaxKeyBytes);
    scan->grouping.delimiter = std::string(in.bytes(kMaxKeyBytes));
    if (scan->grouping.delimiter.empty() && !scan->checks_coverage) in.fail();
  }
  if (scan->checks_coverage) scan->with_types = in.boolean();
  request.scan = std::move(scan);
}

void pack_scan(Packer& out, const Request& request) {
  DKV_ASSERT(request.scan != nullptr);
  const Scan& scan = *request.scan;
  const bool has_groups = !scan.grouping.delimiter.empty();
  out.array(scan.checks_coverage ? 10 : has_groups ? 9 : 7);
  out.uint(static_cast<std::uint64_t>(request.read)).uint(scan.shard.value);
  out.bytes(scan.from).bytes(scan.to).boolean(scan.down).boolean(scan.keys_only).uint(scan.limit);
  if (has_groups || scan.checks_coverage) out.uint(scan.grouping.from).bytes(scan.grouping.delimiter);
  if (scan.checks_coverage) out.boolean(scan.with_types);
}

void pack_control(Packer& out, const Request& request) {
  DKV_ASSERT(request.control != nullptr);
  const Control& control = *request.control;
  out.array(control_fields(control.action)).uint(static_cast<std::uint64_t>(control.action));
  out.text(control.shard).text(control.node);
  if (!concerns_layout(control.action)) return;
  out.array(control.names.size());
  for (const std::string& name : control.names) out.text(name);
  out.uint(control.amount).boolean(control.only_tells);
  if (concerns_users(control.action)) pack_user(out, control.user);
}

void read_maintenance(Unpacker& in, Request& request) {
  auto maintenance = std::make_shared<Maintenance>();
  in.array(4);
  request.read = static_cast<ReadMode>(in.uint(static_cast<std::uint64_t>(ReadMode::replica)));
  maintenance->shard = ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  maintenance->service = static_cast<Service>(in.uint(static_cast<std::uint64_t>(kLastService)));
  if (maintenance->service < Service::backup) in.fail();
  maintenance->query = std::string(in.bytes(kMaxRequestBytes));
  request.maintenance = std::move(maintenance);
}

void pack_maintenance(Packer& out, const Request& request) {
  DKV_ASSERT(request.maintenance != nullptr);
  const Maintenance& maintenance = *request.maintenance;
  out.array(4).uint(static_cast<std::uint64_t>(request.read)).uint(maintenance.shard.value);
  out.uint(static_cast<std::uint64_t>(maintenance.service)).bytes(maintenance.query);
}

/// The body of a topology or status request is a list of flags that ends with the last one that is set.
std::size_t detail_fields(bool whole, bool second, bool third, bool fourth) {
  return !whole ? 0 : third && fourth ? 4 : third ? 3 : second ? 2 : 1;
}

void pack_detail(Packer& out, bool whole, bool second, bool third, bool fourth = false) {
  const std::size_t fields = detail_fields(whole, second, third, fourth);
  out.array(fields);
  for (std::size_t i = 0; i < fields; ++i) out.boolean(i != 1 || second);
}

void read_detail(Unpacker& in, Request& request) {
  const bool is_status = request.type == Type::status;
  const std::size_t fields = in.array();
  request.whole = fields >= 1 && in.boolean();
  bool& second = is_status ? request.with_usage : request.reads_extended_format;
  second = fields >= 2 && in.boolean();
  bool& third = is_status ? request.with_disk : request.with_founders;
  third = fields >= 3 && in.boolean();
  request.with_trust = is_status && fields >= 4 && in.boolean();
  if (fields != detail_fields(request.whole, second, third, request.with_trust)) in.fail();
}

void read_release(Unpacker& in, Request& request) {
  auto range = std::make_shared<ReleaseRange>();
  in.array(2);
  range->shard = ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  range->end = in.uint();
  if (request.client_id == 0 || request.number == 0 || request.number > range->end) in.fail();
  request.release = std::move(range);
}

}  // namespace

std::string encode(const Request& request) {
  std::string bytes;
  std::size_t most = kMostEnvelopeBytes;
  for (const Operation& operation : request.operations)
    most += kMostNumbersBytes + operation.key.size() + operation.value.size();
  bytes.reserve(most);
  Packer out(bytes);
  const bool has_session = request.session != nullptr && may_have_session(request.type);
  const std::uint64_t first = request.atomic ? 0 : first_number(request.operations);
  out.array(kEnvelopeFields + (has_session ? 1 : 0))
      .uint(kVersion)
      .uint(static_cast<std::uint64_t>(request.type))
      .uint(request.request_id);
  out.uint(request.client_id).uint(first != 0 ? first : request.number);
  switch (request.type) {
    case Type::operations:
      pack_operations(out, request, first);
      break;
    case Type::control:
      pack_control(out, request);
      break;
    case Type::scan:
      pack_scan(out, request);
      break;
    case Type::maintenance:
      pack_maintenance(out, request);
      break;
    case Type::release:
      DKV_ASSERT(request.release != nullptr);
      out.array(2).uint(request.release->shard.value).uint(request.release->end);
      break;
    case Type::topology:
      pack_detail(out, request.whole, request.reads_extended_format, request.with_founders);
      break;
    case Type::status:
      pack_detail(out, request.whole, request.with_usage, request.with_disk, request.with_trust);
      break;
    default:
      out.array(0);
  }
  if (has_session) pack_session(out, *request.session);
  return bytes;
}

Result<Request> decode_request(std::string_view bytes, std::uint64_t& request_id) {
  thread_local Unpacker in;
  in.parse(bytes, kMaxRequestTokens);
  Request request;
  bool has_session = false;
  const auto envelope = read_envelope(in, kEnvelopeFields, request_id, request.type, has_session);
  if (bytes.size() > kMaxRequestBytes) return Error{Errc::too_large, "the request is larger than 17 MiB"};
  if (!envelope) return envelope.error();
  request.request_id = request_id;
  request.client_id = in.uint();
  request.number = in.uint();
  switch (request.type) {
    case Type::operations:
      read_operations(in, request);
      break;
    case Type::topology:
    case Type::status:
      read_detail(in, request);
      break;
    case Type::control:
      read_control(in, request);
      break;
    case Type::scan:
      read_scan(in, request);
      break;
    case Type::maintenance:
      read_maintenance(in, request);
      break;
    case Type::release:
      read_release(in, request);
      break;
    case Type::error:
      in.fail();
      break;
  }
  if (has_session) request.session = read_session(in, request.type);
  if (!in.done())
    return Error{
        Errc::bad_request,
        "the rpc request is malformed, or has an operation that this release lacks: see messages/README.md"};
  return request;
}

std::string encode(const Reply& reply) {
  std::string bytes;
  Packer out(bytes);
  std::visit(
      [&](const auto& body) {
        bytes.reserve(most_bytes(body));
        const bool has_session = reply.session != nullptr && may_have_session(type_of(body));
        out.array(kReplyFields + (has_session ? 1 : 0))
            .uint(kVersion)
            .uint(static_cast<std::uint64_t>(type_of(body)))
            .uint(reply.request_id);
        pack_body(out, body);
        if (has_session) pack_session(out, *reply.session);
      },
      reply.body);
  return bytes;
}

namespace {
/// Takes a msgpack integer off the front, in whichever form; nothing for a negative one, and for anything
/// else.
std::optional<std::uint64_t> take_uint(std::string_view& bytes) {
  const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(bytes[at]); };
  if (bytes.empty()) return std::nullopt;
  const unsigned char head = byte(0);
  // 0xcc to 0xcf: unsigned ones of 1, 2, 4 and 8 bytes; 0xd0 to 0xd3: signed ones.
  const bool is_signed = head >= 0xd0;
  const std::size_t width = head <= 0x7f ? 0 : std::size_t{1} << (head & 3);
  if (width != 0 && (head < 0xcc || head > 0xd3)) return std::nullopt;
  if (bytes.size() <= width || (width != 0 && is_signed && byte(1) > 0x7f)) return std::nullopt;
  std::uint64_t value = width == 0 ? head : 0;
  for (std::size_t i = 1; i <= width; ++i) value = value << 8 | byte(i);
  bytes.remove_prefix(1 + width);
  return value;
}
}  // namespace

Result<std::uint64_t> peek_request_id(std::string_view reply_bytes) {
  // [version, type, id, … of 4 or 5 fields: read by hand, since parsing a whole reply for its id would cost
  // its length.
  const bool is_reply = reply_bytes.starts_with('\x94') || reply_bytes.starts_with('\x95');
  if (is_reply) reply_bytes.remove_prefix(1);
  if (is_reply && take_uint(reply_bytes) && take_uint(reply_bytes)) {
    if (const auto id = take_uint(reply_bytes)) return *id;
  }
  return Error{Errc::bad_request, "the message is not an rpc reply"};
}

Result<Reply> decode_reply(std::string_view bytes, const std::vector<OpCode>& asked) {
  thread_local Unpacker in;
  in.parse(bytes, kMaxReplyTokens);
  Reply reply;
  Type type = Type::error;
  bool has_session = false;
  if (auto envelope = read_envelope(in, kReplyFields, reply.request_id, type, has_session); !envelope)
    return envelope.error();
  switch (type) {
    case Type::error: {
      in.array(2);
      const auto code = static_cast<Errc>(in.uint(UINT16_MAX));
      // Neither can be said of a whole request, and an Error that says ok would be taken for success.
      if (code == Errc::ok || code == Errc::moved) in.fail();
      reply.body = Error{code, std::string(in.bytes(kMaxRequestBytes))};
      break;
    }
    case Type::operations: {
      std::vector<OperationResult> results;
      if (in.array() != asked.size()) in.fail();
      if (in.ok()) results.reserve(asked.size());
      for (std::size_t i = 0; i < asked.size() && in.ok(); ++i) results.push_back(read_result(in, asked[i]));
      reply.body = std::move(results);
      break;
    }
    case Type::topology: {
      const std::size_t fields = in.array();
      if (fields != 2 && fields != 3) in.fail();
      TopologyReply topology;
      topology.version = in.uint();
      topology.encoded = std::string(in.bytes(kMaxMessageBytes));
      if (fields == 3) topology.founders = read_founders(in);
      reply.body = std::move(topology);
      break;
    }
    case Type::status:
      reply.body = read_status(in);
      break;
    case Type::control:
      in.array(1);
      reply.body = ControlReply{std::string(in.bytes(kMaxRequestBytes))};
      break;
    case Type::scan:
      reply.body = read_page(in);
      break;
    case Type::maintenance:
      in.array(1);
      reply.body = MaintenanceReply{std::string(in.bytes(kMaxMessageBytes))};
      break;
    case Type::release:
      in.array(0);
      reply.body = ReleaseReply{};
      break;
  }
  if (has_session) reply.session = read_session(in, type);
  if (!in.done()) return Error{Errc::bad_request, "the rpc reply is malformed"};
  return reply;
}

}  // namespace dkv::rpc
