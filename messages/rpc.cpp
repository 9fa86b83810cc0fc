#include "messages/rpc.hpp"

#include <algorithm>
#include <span>

#include "messages/codec/fields.hpp"
#include "messages/codec/pack_operation.hpp"
#include "messages/codec/pack_request.hpp"
#include "messages/codec/pack_status.hpp"
#include "messages/content_type.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

void list_fields(auto& io, Is<ShardPositions::value_type> auto& m) { io(m.first, m.second); }

}  // namespace dkv

namespace dkv::rpc {

void list_fields(auto& io, Is<TopologyReply> auto& m) {
  const std::size_t count = io.varying_array(m.site != 0 ? 4 : m.founders ? 3 : 2);
  io.elements(m.version, at_most(m.encoded, kMaxMessageBytes));
  if (count >= 3) io.elements(at_most(present(m.founders), kMaxFounders));
  if (count == 4) io.elements(m.site);
  io.require(count == 2 || count == (m.site != 0 ? 4U : 3U));
}

void list_fields(auto& io, Is<ControlReply> auto& m) { io(text_of_at_most(m.text, kMaxRequestBytes)); }
void list_fields(auto& io, Is<MaintenanceReply> auto& m) { io(at_most(m.answer, kMaxMessageBytes)); }
void list_fields(auto& io, Is<SlowReply> auto& m) { io(at_most(m.report, kMaxMessageBytes)); }
void list_fields(auto& io, Is<TopReply> auto& m) { io(at_most(m.report, kMaxMessageBytes)); }
void list_fields(auto& io, Is<ReleaseReply> auto&) { io.array(0); }

void list_fields(auto& io, Is<Wait> auto& m) {
  io(m.wait_ms, at_most(m.waited_ms, UINT32_MAX), m.park_ms, m.withdraws, m.known);
}

void list_fields(auto& io, Is<ScanItem> auto& m) {
  const std::size_t count = io.varying_array(!m.content_type.empty() ? 6 : m.ttl_ms != 0 ? 5 : 4);
  io.require(count >= 4 && count <= 6);
  io.elements(at_most(m.key, kMaxKeyBytes), m.version, at_most(m.value, kMaxValueBytes));
  if (count >= 5) io.elements(m.ttl_ms);
  if (count == 6) io.elements(text_of_at_most(m.content_type, kMaxContentTypeBytes));
}

namespace {

constexpr std::size_t kEnvelopeFields = 6;
constexpr std::size_t kReplyFields = 4;
// What a session may name; each takes a token for its array and three for its numbers.
constexpr std::size_t kMaxSessionShards = 4096;
constexpr std::size_t kMaxSessionTokens = 3 + 4 * kMaxSessionShards;
// An atomic batch cannot be split, so each of its gets may bring the operation for its content type.
constexpr std::size_t kMaxWireOperations = 2 * kMaxOperations;
// Envelope, body head, wait, and each operation with the offset of its number.
constexpr std::size_t kMaxRequestTokens = 24 + (kMaxOperationTokens + 1) * kMaxWireOperations + kMaxSessionTokens;
constexpr std::size_t kMaxReplyTokens = 64 + 8 * kMaxWireOperations + kMaxSessionTokens;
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

void pack_body(Packer& out, const NodeStatus& status) { pack_status(out, status); }

/// What follows the code.
void list_page(auto& io, Is<ScanReply> auto& m) {
  io.elements(m.ended, at_most(m.next, kMaxKeyBytes + 1), at_most(m.items, kMaxScanItems));
  io.require(m.ended == m.next.empty());
}

void pack_body(Packer& out, const ScanReply& page) {
  if (page.moved) return pack_moved(out, page.moved);
  FieldWriter writer(out.array(4).uint(static_cast<std::uint64_t>(Errc::ok)));
  list_page(writer, page);
}

void pack_body(Packer& out, const auto& body) { FieldWriter(out).elements(body); }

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
  FieldReader reader(in);
  list_page(reader, page);
  return page;
}

Type type_of(const Error&) { return Type::error; }
Type type_of(const std::vector<OperationResult>&) { return Type::operations; }
Type type_of(const TopologyReply&) { return Type::topology; }
Type type_of(const NodeStatus&) { return Type::status; }
Type type_of(const ControlReply&) { return Type::control; }
Type type_of(const ScanReply&) { return Type::scan; }
Type type_of(const MaintenanceReply&) { return Type::maintenance; }
Type type_of(const SlowReply&) { return Type::slow; }
Type type_of(const TopReply&) { return Type::top; }
Type type_of(const ReleaseReply&) { return Type::release; }

/// Version and, wherever possible, the id: the part that may never change between versions.
/// `has_session`: there is one more field than need be.
[[gnu::flatten]] Result<void> read_envelope(Unpacker& in, std::size_t fields, std::uint64_t& request_id,
                                            Type& type, bool& has_session) {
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
  FieldReader reader(in);
  reader(session->topology_version, at_most(session->seen, kMaxSessionShards));
  // Ascending: each once.
  const auto is_misplaced = [](const auto& one, const auto& next) { return next.first <= one.first; };
  reader.require(may_have_session(type) &&
                 std::ranges::adjacent_find(session->seen, is_misplaced) == session->seen.end());
  return session;
}

void pack_session(Packer& out, const Session& session) {
  FieldWriter writer(out);
  writer(session.topology_version, at_most(session.seen, kMaxSessionShards));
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

bool has_too_many_operations(const Request& request) {
  if (request.operations.size() <= kMaxOperations) return false;
  const auto counts = [](const Operation& operation) {
    return operation.code != OpCode::get || operation.key != kTypeOperationKey;
  };
  return !request.atomic || std::ranges::count_if(request.operations, counts) > std::ptrdiff_t{kMaxOperations};
}

void read_operations(Unpacker& in, Request& request) {
  const std::size_t fields = in.array();
  if (fields < 3 || fields > 6) in.fail();
  request.read = static_cast<ReadMode>(in.uint(static_cast<std::uint64_t>(ReadMode::replica)));
  request.ack = static_cast<AckMode>(in.uint(static_cast<std::uint64_t>(AckMode::local)));
  const std::size_t count = in.array();
  if (count == 0 || count > kMaxWireOperations) in.fail();
  if (!in.ok()) return;
  request.operations.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) read_operation(in, request.operations.emplace_back());
  if (fields > 3) request.atomic = in.boolean();
  if (has_too_many_operations(request)) in.fail();
  request.answers_early = request.atomic && fields == 5;
  if (request.answers_early && !in.boolean()) in.fail();
  if (fields < 6) return read_numbers(in, request, fields == 5 && !request.atomic);
  if (request.number == 0) in.array(0);
  read_numbers(in, request, request.number != 0);
  request.wait = std::make_shared<const Wait>(read_fields<Wait>(in));
  if (request.atomic) in.fail();
}

/// `first`: the least of their numbers.
void pack_operations(Packer& out, const Request& request, std::uint64_t first) {
  const bool are_listed = request.wait || (first != 0 && !are_in_a_row(request.operations));
  const bool is_early = request.atomic && request.answers_early;
  out.array(request.wait ? 6 : are_listed || is_early ? 5 : request.atomic ? 4 : 3);
  out.uint(static_cast<std::uint64_t>(request.read)).uint(static_cast<std::uint64_t>(request.ack));
  out.array(request.operations.size());
  for (const Operation& operation : request.operations) pack_operation(out, operation);
  if (request.atomic || are_listed) out.boolean(request.atomic);
  if (is_early) out.boolean(true);
  if (!are_listed) return;
  const auto numbered = std::span(request.operations).first(first != 0 ? request.operations.size() : 0);
  out.array(numbered.size());
  for (const Operation& operation : numbered) out.uint(operation.number - first);
  if (request.wait) FieldWriter(out).elements(*request.wait);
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
    case ControlAction::drain_node:
    case ControlAction::undrain_node:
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
    case ControlAction::rebuild_keepers:
    case ControlAction::set_quota:
    case ControlAction::remove_quota:
    case ControlAction::set_healing:
    case ControlAction::pause_healing:
    case ControlAction::rebalance_copies:
    case ControlAction::set_homes:
    case ControlAction::compression_on:
    case ControlAction::compression_off:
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
  return concerns_users(action) || concerns_quotas(action) ? 7 : concerns_layout(action) ? 6 : 3;
}

void list_control(auto& io, Is<Control> auto& m) {
  const std::size_t count = io.varying_array(control_fields(m.action));
  io.elements(at_most(m.action, kLastControlAction), wire_name(m.shard), wire_name(m.node));
  if (concerns_layout(m.action))
    io.elements(texts_of_at_most(m.names, kMaxControlNames, kMaxAddressBytes), m.amount, m.only_tells);
  if (concerns_users(m.action)) io.elements(m.user);
  if (concerns_quotas(m.action)) io.elements(m.quota);
  io.require(count == control_fields(m.action) && is_complete(m));
}

void list_scan(auto& io, Is<ReadMode> auto& read, Is<Scan> auto& m) {
  const std::size_t checked = m.packs_keys || m.defers_large ? 13 : m.with_sizes ? 11 : 10;
  const std::size_t count = io.varying_array(m.checks_coverage              ? checked
                                             : m.grouping.delimiter.empty() ? 7
                                                                            : 9);
  io.require(count == 7 || (count >= 9 && count <= 11) || count == 13);
  // One byte more than a key: the next one of the longest.
  io.elements(at_most(read, ReadMode::replica), m.shard, at_most(m.from, kMaxKeyBytes + 1),
              at_most(m.to, kMaxKeyBytes + 1), m.down, m.keys_only, at_most(m.limit, kMaxScanItems));
  if (count >= 9)
    io.elements(at_most(m.grouping.from, kMaxKeyBytes), at_most(m.grouping.delimiter, kMaxKeyBytes));
  if (count >= 10) io.elements(m.with_types);
  if (count >= 11) io.elements(m.with_sizes);
  if (count == 13) io.elements(m.packs_keys, m.defers_large);
  io.require(count != 11 || m.with_sizes);
  io.require(count != 13 || m.packs_keys || m.defers_large);
  io.require(!m.with_sizes || m.keys_only);
  io.require(!m.packs_keys ||
             (m.keys_only && !m.with_sizes && !m.with_types && m.grouping.delimiter.empty()));
  if constexpr (std::is_same_v<decltype(io), FieldReader&>) m.checks_coverage = count >= 10;
  io.require(m.limit != 0 && (count != 9 || !m.grouping.delimiter.empty()));
}

void list_maintenance(auto& io, Is<ReadMode> auto& read, Is<Maintenance> auto& m) {
  io(at_most(read, ReadMode::replica), m.shard, at_most(m.service, kLastService),
     at_most(m.query, kMaxRequestBytes));
  io.require(m.service >= Service::backup);
}

/// A whole probe is as large as its reply.
void list_slow(auto& io, Is<Request> auto& m) {
  const std::size_t count = io.varying_array(!m.is_probe ? 1 : m.whole ? 3 : 2);
  if (count >= 1) io.elements(m.whole);
  if (count >= 2) io.elements(m.is_probe);
  if (count >= 3) {
    using Filler = std::conditional_t<std::is_same_v<decltype(io), FieldReader&>, std::string, const std::string>;
    Filler filler(kProbeBytes, '\0');
    io.elements(at_most(filler, kProbeBytes));
  }
  io.require(m.is_probe ? count == 2 || (count == 3 && m.whole) : count == 1);
}

/// The body of a topology or status request is a list of flags that ends with the last one that is set.
std::size_t detail_fields(bool whole, bool second, bool third, bool fourth, bool fifth, bool sixth) {
  return !whole ? 0 : sixth ? 6 : fifth ? 5 : fourth ? 4 : third ? 3 : second ? 2 : 1;
}

void list_detail(auto& io, Is<Request> auto& m) {
  const bool is_status = m.type == Type::status;
  auto& second = is_status ? m.with_usage : m.reads_extended_format;
  auto& third = is_status ? m.with_disk : m.with_founders;
  auto& fourth = is_status ? m.with_trust : m.reads_transactions_format;
  const auto& required_by_fourth = is_status ? third : second;
  auto& fifth = is_status ? m.with_problems : m.reads_resilience_format;
  auto& seventh = is_status ? m.only_quotas : m.reads_format_9;
  const auto fields = [&] {
    const bool has_fifth = fifth && required_by_fourth && (is_status || fourth);
    const std::size_t shared = detail_fields(m.whole, second, third, fourth && required_by_fourth, has_fifth,
                                             has_fifth && m.reads_format_8);
    if (shared == 6 && is_status && m.with_conditions) return shared + (m.with_explanations ? 3 : 2);
    return shared == 6 && seventh ? shared + 1 : shared;
  };
  const std::size_t count = io.varying_array(fields());
  if (count >= 1) io.elements(m.whole);
  if (count >= 2) io.elements(second);
  if (count >= 3) io.elements(third);
  if (count >= 4) io.elements(fourth);
  if (count >= 5) io.elements(fifth);
  if (count >= 6) io.elements(m.reads_format_8);
  if (count >= 7) io.elements(seventh);
  if (count >= 8) io.elements(m.with_conditions);
  if (count >= 9) io.elements(m.with_explanations);
  io.require(count == fields());
}

/// The part of a request that its type requires. The reader creates it.
template <class Part>
const Part& required_part(const std::shared_ptr<const Part>& part) {
  DKV_ASSERT(part != nullptr);
  return *part;
}
template <class Part>
Part& required_part(std::shared_ptr<const Part>& part) {
  const auto created = std::make_shared<Part>();
  part = created;
  return *created;
}

/// Of every type but operations.
void list_body(auto& io, Is<Request> auto& m) {
  switch (m.type) {
    case Type::topology:
    case Type::status:
      return list_detail(io, m);
    case Type::control:
      return list_control(io, required_part(m.control));
    case Type::scan:
      return list_scan(io, m.read, required_part(m.scan));
    case Type::maintenance:
      return list_maintenance(io, m.read, required_part(m.maintenance));
    case Type::slow:
      return list_slow(io, m);
    case Type::top:
      return io(m.whole);
    case Type::release: {
      auto& range = required_part(m.release);
      io(range.shard, range.end);
      return io.require(m.client_id != 0 && m.number != 0 && m.number <= range.end);
    }
    case Type::operations:
    case Type::error:
      break;
  }
  io.array(0);
  io.require(false);  // it is no request
}

}  // namespace

Result<void> check_wait(const Request& request) {
  const auto refuse = [](const char* why) { return Error{Errc::bad_request, why}; };
  const Wait& wait = *request.wait;
  if (wait.wait_ms > kMaxWaitMs) return refuse("a wait lasts at most 1 h");
  if (wait.park_ms == 0 || wait.park_ms > kMaxParkMs) return refuse("park_ms must be from 1 to 2000");
  if (request.operations.size() != 1) return refuse("a waiting request must have exactly one operation");
  if (request.read == ReadMode::replica) return refuse("wait cannot be combined with read=replica");
  const Operation& operation = request.operations.front();
  if (operation.code == OpCode::get)
    return wait.withdraws ? refuse("only a put can be withdrawn") : Result<void>();
  if (operation.code != OpCode::put || operation.condition.kind != Condition::Kind::missing)
    return refuse("only a get can wait, or a put that requires its key to be missing (If-None-Match: *)");
  if (request.client_id == 0 || operation.number == 0)
    return refuse("a waiting put needs an idempotency key");
  return {};
}

std::string encode(const Request& request) {
  std::string bytes;
  std::size_t most = kMostEnvelopeBytes;
  for (const Operation& operation : request.operations) most += kMostNumbersBytes + payload_bytes(operation);
  bytes.reserve(most);
  Packer out(bytes);
  const bool has_session = request.session != nullptr && may_have_session(request.type);
  const std::uint64_t first = request.atomic ? 0 : first_number(request.operations);
  out.array(kEnvelopeFields + (has_session ? 1 : 0))
      .uint(kVersion)
      .uint(static_cast<std::uint64_t>(request.type))
      .uint(request.request_id);
  out.uint(request.client_id).uint(first != 0 ? first : request.number);
  FieldWriter writer(out);
  request.type == Type::operations ? pack_operations(out, request, first) : list_body(writer, request);
  if (has_session) pack_session(out, *request.session);
  return bytes;
}

void read_operations_body(Unpacker& in, bool has_session, Request& request) {
  read_operations(in, request);
  if (has_session) request.session = read_session(in, Type::operations);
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
  FieldReader reader(in);
  request.type == Type::operations ? read_operations(in, request) : list_body(reader, request);
  if (has_session) request.session = read_session(in, request.type);
  if (!in.done())
    return Error{
        Errc::bad_request,
        "the rpc request is malformed, or has an operation that this release lacks: see messages/README.md"};
  return request;
}

std::string encode_items(const std::vector<ScanItem>& items) {
  return encode_fields(at_most(items, kMaxPrefixKeys));
}

Result<std::vector<ScanItem>> decode_items(std::string_view value) {
  Unpacker in;
  in.parse(value, 1 + 7 * kMaxPrefixKeys);
  std::vector<ScanItem> items;
  FieldReader(in).elements(at_most(items, kMaxPrefixKeys));
  if (!in.done()) return Error{Errc::bad_request, "the value is not the result of a prefix get"};
  return items;
}

void pack_reply(Packer& out, const Reply& reply) {
  std::visit(
      [&](const auto& body) {
        const bool has_session = reply.session != nullptr && may_have_session(type_of(body));
        out.array(kReplyFields + (has_session ? 1 : 0))
            .uint(kVersion)
            .uint(static_cast<std::uint64_t>(type_of(body)))
            .uint(reply.request_id);
        pack_body(out, body);
        if (has_session) pack_session(out, *reply.session);
      },
      reply.body);
}

std::string encode(const Reply& reply) {
  std::string bytes;
  bytes.reserve(std::visit([](const auto& body) { return most_bytes(body); }, reply.body));
  Packer out(bytes);
  pack_reply(out, reply);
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
      if (in.array() != asked.size()) in.fail();
      auto& results = reply.body.emplace<std::vector<OperationResult>>(in.ok() ? asked.size() : 0);
      for (std::size_t i = 0; i < results.size(); ++i) read_result(in, asked[i], results[i]);
      break;
    }
    case Type::topology:
      reply.body = read_fields<TopologyReply>(in);
      break;
    case Type::status:
      reply.body = read_status(in);
      break;
    case Type::control:
      reply.body = read_fields<ControlReply>(in);
      break;
    case Type::scan:
      reply.body = read_page(in);
      break;
    case Type::maintenance:
      reply.body = read_fields<MaintenanceReply>(in);
      break;
    case Type::slow:
      reply.body = read_fields<SlowReply>(in);
      break;
    case Type::top:
      reply.body = read_fields<TopReply>(in);
      break;
    case Type::release:
      reply.body = read_fields<ReleaseReply>(in);
      break;
  }
  if (has_session) reply.session = read_session(in, type);
  if (!in.done()) return Error{Errc::bad_request, "the rpc reply is malformed"};
  return reply;
}

}  // namespace dkv::rpc
