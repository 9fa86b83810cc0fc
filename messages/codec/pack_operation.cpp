#include "messages/codec/pack_operation.hpp"

#include "messages/codec/fields.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

Condition read_condition(Unpacker& in) {
  Condition condition;
  const std::size_t fields = in.array();
  condition.kind = static_cast<Condition::Kind>(in.uint(static_cast<std::uint64_t>(Condition::Kind::value)));
  const bool has_version = condition.kind == Condition::Kind::version;
  const bool has_value = condition.kind == Condition::Kind::value;
  if (fields != (has_version ? 3 : has_value ? 2 : 1)) in.fail();
  if (has_version) condition.version = read_position(in);
  if (has_value) condition.value = in.bytes(kMaxRequestBytes);
  return condition;
}

void pack_condition(Packer& out, const Condition& condition) {
  const bool has_version = condition.kind == Condition::Kind::version;
  const bool has_value = condition.kind == Condition::Kind::value;
  out.array(has_version ? 3 : has_value ? 2 : 1).uint(static_cast<std::uint64_t>(condition.kind));
  if (has_version) pack_position(out, condition.version);
  if (has_value) out.bytes(condition.value);
}

/// A TTL is [kind], [limited, ms] or [lease, id, owner]. check() reports a malformed id.
void read_ttl(Unpacker& in, Operation& operation) {
  Ttl& ttl = operation.ttl;
  const std::size_t fields = in.array();
  ttl.kind = static_cast<Ttl::Kind>(in.uint(static_cast<std::uint64_t>(Ttl::Kind::lease)));
  if (operation.attaches()) {
    if (fields != 3 || !kind_of(operation.code).takes_lease) in.fail();
    operation.attach(parse_lease(in.bytes(kMaxRequestBytes)).value_or(LeaseId{}));
    return operation.set_lease_owner(in.uint());
  }
  const bool is_limited = ttl.kind == Ttl::Kind::limited;
  if (fields != (is_limited ? 2 : 1)) in.fail();
  if (is_limited) ttl.ms = in.uint();
}

void pack_ttl(Packer& out, const Ttl& ttl) {
  const bool is_limited = ttl.kind == Ttl::Kind::limited;
  out.array(is_limited ? 2 : 1).uint(static_cast<std::uint64_t>(ttl.kind));
  if (is_limited) out.uint(ttl.ms);
}

void pack_ttl_or_lease(Packer& out, const Operation& operation) {
  if (!operation.attaches()) return pack_ttl(out, operation.ttl);
  out.array(3).uint(static_cast<std::uint64_t>(Ttl::Kind::lease));
  out.text(to_string(operation.lease())).uint(operation.lease_owner());
}

/// An operation on a lease is [code, key, owner]. A grant adds the TTL in milliseconds.
void read_lease_operation(Unpacker& in, std::size_t fields, Operation& operation) {
  const bool is_grant = kind_of(operation.code).takes_ttl;
  if (fields != (is_grant ? 4 : 3)) in.fail();
  operation.set_lease_owner(in.uint());
  if (is_grant) operation.ttl = {Ttl::Kind::limited, in.uint()};
}

void pack_lease_operation(Packer& out, const Operation& operation) {
  const bool is_grant = kind_of(operation.code).takes_ttl;
  out.array(is_grant ? 4 : 3).uint(static_cast<std::uint64_t>(operation.code)).bytes(operation.key);
  out.uint(operation.lease_owner());
  if (is_grant) out.uint(operation.ttl.ms);
}

/// The sign goes by itself: no format of ours has negative integers.
std::int64_t read_amount(Unpacker& in) {
  constexpr std::uint64_t kMost = INT64_MAX;
  const bool is_negative = in.boolean();
  const std::uint64_t size = in.uint(is_negative ? kMost + 1 : kMost);
  return static_cast<std::int64_t>(is_negative ? 0 - size : size);
}

void pack_amount(Packer& out, std::int64_t amount) {
  const auto bits = static_cast<std::uint64_t>(amount);
  out.boolean(amount < 0).uint(amount < 0 ? 0 - bits : bits);
}

/// The other operations are [code, key, value?, ttl?], as their row in the table says. A check adds its
/// condition, and a write may. A get or check of a prefix ends with `true`.
std::size_t required_fields(OpCode code, const OperationKind& kind) {
  return 2U + (kind.takes_value ? 1U : 0U) + (kind.takes_ttl ? 1U : 0U) + (code == OpCode::check ? 1U : 0U);
}

/// An increment is [code, key, sign, amount, condition, ttl, bounds], without the defaults at its end.
void read_increment(Unpacker& in, std::size_t fields, Operation& increment) {
  if (fields < 4 || fields > 7) in.fail();
  increment.amount = read_amount(in);
  if (fields > 4) increment.condition = read_condition(in);
  if (fields > 5) read_ttl(in, increment);
  if (fields < 7) return;
  in.array(4);
  increment.bounds.min = read_amount(in);
  increment.bounds.max = read_amount(in);
}

void pack_increment(Packer& out, const Operation& increment) {
  const bool is_conditional = increment.condition.kind != Condition::Kind::none;
  const bool has_ttl = increment.ttl.kind == Ttl::Kind::limited;
  const std::size_t fields = increment.bounds != Bounds{} ? 7 : has_ttl ? 6 : is_conditional ? 5 : 4;
  out.array(fields).uint(static_cast<std::uint64_t>(increment.code)).bytes(increment.key);
  pack_amount(out, increment.amount);
  if (fields > 4) pack_condition(out, increment.condition);
  if (fields > 5) pack_ttl(out, has_ttl ? increment.ttl : Ttl{});
  if (fields < 7) return;
  pack_amount(out.array(4), increment.bounds.min);
  pack_amount(out, increment.bounds.max);
}

/// A put is [code, key, value, report_created, condition, ttl, true], without the defaults at its end.
void read_put(Unpacker& in, std::size_t fields, Operation& put) {
  if (fields < 3 || fields > 7) in.fail();
  put.value = in.bytes(kMaxRequestBytes);
  if (fields > 3) put.report_created = in.boolean();
  if (fields > 4) put.condition = read_condition(in);
  if (fields <= 5) return;
  read_ttl(in, put);
  put.uses_quota_reserve = fields > 6;
  if (put.uses_quota_reserve && !in.boolean()) in.fail();
}

void pack_put(Packer& out, const Operation& put) {
  const bool is_conditional = put.condition.kind != Condition::Kind::none;
  const std::size_t usual = put.ttl != Ttl{} ? 6 : is_conditional ? 5 : put.report_created ? 4 : 3;
  const std::size_t fields = put.uses_quota_reserve ? 7 : usual;
  out.array(fields).uint(static_cast<std::uint64_t>(put.code)).bytes(put.key).bytes(put.value);
  if (fields > 3) out.boolean(put.report_created);
  if (fields > 4) pack_condition(out, put.condition);
  if (fields > 5) pack_ttl_or_lease(out, put);
  if (fields > 6) out.boolean(true);
}

/// A get with a limit is [code, key, false, max_value_bytes].
void read_limited_get(Unpacker& in, Operation& get) {
  if (in.boolean()) in.fail();
  get.max_value_bytes = static_cast<std::uint32_t>(in.uint(UINT32_MAX - 1));
}

void pack_limited_get(Packer& out, const Operation& get) {
  out.array(4).uint(static_cast<std::uint64_t>(get.code)).bytes(get.key);
  out.boolean(false).uint(get.max_value_bytes);
}

/// What follows the code.
void list_moved(auto& io, Is<Moved> auto& m) {
  io.elements(m.shard, wire_name(m.shard_name), wire_name(m.node_name), wire_name(m.rpc_endpoint),
              wire_name(m.http_endpoint), m.topology_version);
}

}  // namespace

// flatten: these run once for each key of a batch, and would make several calls for each field.
[[gnu::flatten]] void read_operation(Unpacker& in, Operation& operation) {
  const std::size_t fields = in.array();
  operation.code = static_cast<OpCode>(in.uint(UINT8_MAX));
  // Limits of keys and values are checked per operation by those who answer it, so that one bad key
  // does not refuse its neighbours.
  operation.key = in.bytes(kMaxRequestBytes);
  if (operation.code == OpCode::put) return read_put(in, fields, operation);
  if (operation.code == OpCode::increment) return read_increment(in, fields, operation);
  if (is_on_lease(operation.code)) return read_lease_operation(in, fields, operation);
  if (operation.code == OpCode::get && fields == 4) return read_limited_get(in, operation);
  const OperationKind& kind = kind_of(operation.code);
  const bool has_extra = fields == required_fields(operation.code, kind) + 1;
  if (kind.name.empty() || (fields != required_fields(operation.code, kind) && !has_extra)) in.fail();
  if (kind.takes_value) operation.value = in.bytes(kMaxRequestBytes);
  if (kind.takes_ttl) read_ttl(in, operation);
  if (kind.writes ? has_extra : operation.code == OpCode::check) operation.condition = read_condition(in);
  operation.is_prefix = has_extra && !kind.writes;
  if (operation.is_prefix && !in.boolean()) in.fail();
}

[[gnu::flatten]] void pack_operation(Packer& out, const Operation& operation) {
  if (operation.code == OpCode::put) return pack_put(out, operation);
  if (operation.code == OpCode::increment) return pack_increment(out, operation);
  if (is_on_lease(operation.code)) return pack_lease_operation(out, operation);
  if (operation.max_value_bytes != UINT32_MAX && operation.code == OpCode::get && !operation.is_prefix)
    return pack_limited_get(out, operation);
  const OperationKind& kind = kind_of(operation.code);
  const bool has_extra =
      kind.writes ? operation.condition.kind != Condition::Kind::none : operation.is_prefix;
  out.array(required_fields(operation.code, kind) + (has_extra ? 1 : 0));
  out.uint(static_cast<std::uint64_t>(operation.code)).bytes(operation.key);
  if (kind.takes_value) out.bytes(operation.value);
  if (kind.takes_ttl) pack_ttl_or_lease(out, operation);
  if (kind.writes ? has_extra : operation.code == OpCode::check) pack_condition(out, operation.condition);
  if (has_extra && !kind.writes) out.boolean(true);
}

void pack_moved(Packer& out, const std::shared_ptr<const Moved>& to) {
  DKV_ASSERT(to != nullptr);
  FieldWriter writer(out.array(7).uint(static_cast<std::uint64_t>(Errc::moved)));
  list_moved(writer, *to);
}

[[gnu::flatten]] void pack_result(Packer& out, const OperationResult& result) {
  const auto code = static_cast<std::uint64_t>(result.code);
  if (result.code == Errc::moved) {
    pack_moved(out, result.moved);
  } else if (result.code == Errc::ok) {
    const std::size_t fields = result.omitted_bytes != 0 ? 7 : result.ttl_ms != 0 ? 6 : 5;
    out.array(fields).uint(code);
    pack_position(out, result.version);
    out.boolean(result.created).bytes(result.value);
    if (fields > 5) out.uint(result.ttl_ms);
    if (fields > 6) out.uint(result.omitted_bytes);
  } else if (result.code == Errc::condition_failed) {
    out.array(4).uint(code).text(result.message);
    pack_position(out, result.version);
  } else {
    out.array(2).uint(code).text(result.message);
  }
}

std::shared_ptr<const Moved> read_moved(Unpacker& in) {
  auto moved = std::make_shared<Moved>();
  FieldReader reader(in);
  list_moved(reader, *moved);
  return moved;
}

[[gnu::flatten]] void read_result(Unpacker& in, OpCode asked, OperationResult& result) {
  const std::size_t fields = in.array();
  result.code = static_cast<Errc>(in.uint(UINT16_MAX));
  if (result.code == Errc::moved) {
    if (fields != 7) in.fail();
    result.moved = read_moved(in);
    return;
  }
  if (result.code != Errc::ok) {
    const bool has_version = result.code == Errc::condition_failed;
    if (fields != (has_version ? 4 : 2)) in.fail();
    result.message = in.bytes(kMaxRequestBytes);
    if (has_version) result.version = read_position(in);
    return;
  }
  if (fields < 5 || fields > 7) in.fail();
  result.version = read_position(in);
  result.created = in.boolean();
  if (const std::string_view value = in.bytes(kMaxValueBytes); !value.empty()) {
    if (!kind_of(asked).answers_value) in.fail();
    result.value = std::string(value);
  }
  if (fields > 5) result.ttl_ms = in.uint();
  if (fields > 6) result.omitted_bytes = static_cast<std::uint32_t>(in.uint(kMaxValueBytes));
}

}  // namespace dkv
