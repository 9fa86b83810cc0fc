#include "tests/messages/vector_json.hpp"

#include <fstream>
#include <map>
#include <stdexcept>

#include "tests/paths.hpp"

namespace dkv::test {

using nlohmann::json;

const json& vectors() {
  static const json loaded = [] {
    std::ifstream file(source_folder() + "/messages/vectors.json");
    return json::parse(file);
  }();
  return loaded;
}

std::string from_hex(const std::string& hex) {
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size(); i += 2) {
    bytes.push_back(static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16)));
  }
  return bytes;
}

std::string to_hex(std::string_view bytes) {
  std::string hex;
  for (const char byte : bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    hex.push_back(kDigits[static_cast<unsigned char>(byte) >> 4]);
    hex.push_back(kDigits[static_cast<unsigned char>(byte) & 15]);
  }
  return hex;
}

namespace {

std::string_view keep(const json& hex, std::deque<std::string>& storage) {
  return storage.emplace_back(from_hex(hex.get<std::string>()));
}

OpCode op_code_of(const std::string& name) {
  const std::string_view wanted = name == "remove" ? "delete" : std::string_view(name);
  for (const OpCode code : all_operations()) {
    if (kind_of(code).name == wanted) return code;
  }
  throw std::out_of_range("no operation is called " + name);
}

Position version_of(const json& meaning) { return {Epoch{meaning.at("epoch")}, Seq{meaning.at("seq")}}; }

Condition condition_of(const json& meaning, std::deque<std::string>& storage) {
  const std::string kind = meaning.at("kind");
  if (kind == "version") return {Condition::Kind::version, version_of(meaning)};
  if (kind == "value") return {Condition::Kind::value, {}, keep(meaning.at("value_hex"), storage)};
  return {kind == "exists" ? Condition::Kind::exists : Condition::Kind::missing};
}

Ttl ttl_of(const json& meaning) {
  if (meaning == "forever") return {};
  if (meaning == "keep") return {Ttl::Kind::keep};
  return {Ttl::Kind::limited, meaning};
}

Operation operation_of(const json& meaning, std::deque<std::string>& storage) {
  Operation operation{op_code_of(meaning.at("op")), keep(meaning.at("key_hex"), storage), {}};
  if (kind_of(operation.code).takes_value) operation.value = keep(meaning.at("value_hex"), storage);
  if (kind_of(operation.code).takes_amount) operation.amount = meaning.at("amount");
  operation.report_created = meaning.value("report_created", false);
  if (meaning.contains("condition")) operation.condition = condition_of(meaning.at("condition"), storage);
  if (meaning.contains("ttl_ms")) operation.ttl = ttl_of(meaning.at("ttl_ms"));
  operation.is_prefix = meaning.value("prefix", false);
  operation.bounds = {meaning.value("min", Bounds{}.min), meaning.value("max", Bounds{}.max)};
  return operation;
}

std::shared_ptr<const Moved> moved_of(const json& meaning) {
  return std::make_shared<const Moved>(Moved{ShardId{meaning.at("shard")}, meaning.at("shard_name"),
                                             meaning.at("node_name"), meaning.at("rpc_endpoint"),
                                             meaning.at("http_endpoint"), meaning.at("topology_version")});
}

OperationResult result_of(const json& meaning) {
  OperationResult result;
  result.code = static_cast<Errc>(meaning.at("code").get<std::uint16_t>());
  if (result.code == Errc::ok) {
    result.version = version_of(meaning);
    result.created = meaning.at("created");
    result.value = from_hex(meaning.at("value_hex"));
    result.ttl_ms = meaning.value("ttl_ms", std::uint64_t{0});
  } else if (result.code == Errc::moved) {
    result.moved = moved_of(meaning.at("moved"));
  } else {
    result.message = meaning.at("message");
    if (result.code == Errc::condition_failed) result.version = version_of(meaning);
  }
  return result;
}

rpc::ScanReply page_of(const json& meaning) {
  rpc::ScanReply page;
  if (meaning.contains("moved")) {
    page.moved = moved_of(meaning.at("moved"));
    return page;
  }
  page.ended = meaning.at("ended");
  page.next = from_hex(meaning.at("next_hex"));
  for (const json& item : meaning.at("items"))
    page.items.push_back({from_hex(item.at("key_hex")), version_of(item), from_hex(item.at("value_hex")),
                          item.value("ttl_ms", std::uint64_t{0}), item.value("content_type", "")});
  return page;
}

ReadMode read_mode_of(const json& meaning) {
  return meaning.at("read") == "replica" ? ReadMode::replica : ReadMode::linearizable;
}

MemberStatus member_of(const json& meaning) {
  MemberStatus member{ShardId{meaning.at("shard")},
                      meaning.at("shard_name"),
                      meaning.at("primary"),
                      meaning.at("ready"),
                      meaning.at("state"),
                      meaning.at("problem"),
                      Epoch{meaning.at("epoch")},
                      Seq{meaning.at("head")},
                      Seq{meaning.at("durable")},
                      Seq{meaning.at("commit")},
                      Seq{meaning.at("applied")},
                      meaning.at("lag_events"),
                      meaning.at("gaps_repaired"),
                      meaning.at("copied_records"),
                      meaning.at("copied_bytes"),
                      meaning.at("volatile"),
                      meaning.at("leased"),
                      meaning.at("lease_ms"),
                      {}};
  member.damage = meaning.value("damage", "");
  member.scrubbed_ms = meaning.value("scrubbed_ms", std::uint64_t{0});
  for (const json& replica : meaning.at("replicas")) {
    member.replicas.push_back({replica.at("node"), replica.at("in_sync"), replica.at("counted"),
                               replica.at("heard"), Seq{replica.at("durable")}, replica.at("lag_events"),
                               replica.at("silent_ms")});
  }
  return member;
}

NodeStatus status_of(const json& meaning) {
  NodeStatus status{meaning.at("node"),
                    meaning.at("version"),
                    meaning.at("topology_version"),
                    meaning.at("topology_change"),
                    meaning.at("ready"),
                    meaning.at("isolated"),
                    {},
                    {}};
  for (const json& keeper : meaning.at("keepers"))
    status.keepers.push_back({keeper.at("node"), keeper.at("reached"), keeper.at("silent_ms")});
  for (const json& member : meaning.at("members")) status.members.push_back(member_of(member));
  if (meaning.contains("security"))
    status.security = SecurityStatus{meaning["security"].at("mode"), meaning["security"].at("open_ports")};
  if (meaning.contains("disk")) {
    const json& disk = meaning["disk"];
    status.disk = DiskHealth{disk.at("recent_repairs"), disk.at("failing"), disk.at("scrub_interval_ms")};
  }
  return status;
}

Ballot ballot_of(const json& ballot) { return {ballot.at(0), NodeId{ballot.at(1)}, ballot.at(2)}; }

peer::KeeperIdentity keeper_of(const json& message) {
  return {message.at("incarnation"), message.at("since")};
}

peer::Body register_body_of(const std::string& type, const json& message) {
  const auto ballot = [&](const char* name) { return ballot_of(message.at(name)); };
  const auto topology = [&] { return from_hex(message.at("topology_hex")); };
  if (type == "register_prepare") return peer::RegisterPrepare{ballot("ballot"), ballot("known")};
  if (type == "register_promise")
    return peer::RegisterPromise{ballot("ballot"), keeper_of(message), ballot("accepted"), topology()};
  if (type == "register_accept") return peer::RegisterAccept{ballot("ballot"), topology()};
  if (type == "register_accepted") return peer::RegisterAccepted{ballot("ballot"), keeper_of(message)};
  if (type == "register_casting_vote")
    return peer::RegisterCastingVote{ballot("ballot"), keeper_of(message), topology()};
  if (type == "register_nack") return peer::RegisterNack{ballot("ballot"), ballot("promised")};
  if (type == "register_poll")
    return peer::RegisterPoll{message.at("process"), message.at("request"), ballot("known")};
  if (type == "register_recall") return peer::RegisterRecall{message.at("process"), ballot("known")};
  if (type == "register_state") {
    return peer::RegisterState{message.at("process"), message.at("request"), keeper_of(message),
                               ballot("accepted"), topology()};
  }
  return peer::RegisterChosen{ballot("ballot"), topology()};
}

peer::PullOutcome outcome_of(const std::string& name) {
  return name == "ok"         ? peer::PullOutcome::ok
         : name == "diverged" ? peer::PullOutcome::diverged
         : name == "too_old"  ? peer::PullOutcome::too_old
                              : peer::PullOutcome::refused;
}

std::vector<EpochRange> epochs_of(const json& message) {
  std::vector<EpochRange> epochs;
  for (const json& range : message.value("epochs", json::array())) {
    epochs.push_back({Epoch{range.at(0)}, Seq{range.at(1)}, Seq{range.at(2)}});
    if (range.size() == 3) continue;
    epochs.back().name = range.at(3);
    epochs.back().is_cut = range.at(4);
  }
  return epochs;
}

peer::Body body_of(const json& meaning) {
  for (const auto& [type, message] : meaning.items()) {
    if (type.starts_with("register_")) return register_body_of(type, message);
  }
  if (meaning.contains("replica_ack")) {
    const json& ack = meaning.at("replica_ack");
    return peer::ReplicaAck{ShardId{ack.at("shard")},
                            Epoch{ack.at("epoch")},
                            {Epoch{ack.at("durable_epoch")}, Seq{ack.at("durable_seq")}},
                            ack.at("process"),
                            ack.at("incarnation")};
  }
  if (meaning.contains("pull_request")) {
    const json& pull = meaning.at("pull_request");
    return peer::PullRequest{ShardId{pull.at("shard")},
                             pull.at("process"),
                             pull.at("request"),
                             {Epoch{pull.at("from_epoch")}, Seq{pull.at("from_seq")}},
                             pull.at("max_bytes"),
                             pull.value("name_of_epoch", std::uint64_t{0})};
  }
  if (meaning.contains("changes_request")) {
    const json& changes = meaning.at("changes_request");
    return peer::ChangesRequest{ShardId{changes.at("shard")},
                                changes.at("process"),
                                changes.at("request"),
                                {Epoch{changes.at("from_epoch")}, Seq{changes.at("from_seq")}},
                                changes.at("max_bytes")};
  }
  if (meaning.contains("changes_reply")) {
    const json& changes = meaning.at("changes_reply");
    return peer::ChangesReply{ShardId{changes.at("shard")},
                              changes.at("process"),
                              changes.at("request"),
                              outcome_of(changes.at("outcome")),
                              {Epoch{changes.at("upto_epoch")}, Seq{changes.at("upto_seq")}},
                              from_hex(changes.at("frames_hex"))};
  }
  if (meaning.contains("snapshot_request")) {
    const json& snapshot = meaning.at("snapshot_request");
    return peer::SnapshotRequest{ShardId{snapshot.at("shard")}, snapshot.at("process"),
                                 snapshot.at("request"), from_hex(snapshot.at("from_key_hex")),
                                 snapshot.at("max_bytes")};
  }
  if (meaning.contains("snapshot_reply")) {
    const json& chunk = meaning.at("snapshot_reply");
    const std::string outcome = chunk.at("outcome");
    const auto code = outcome == "ok" ? peer::SnapshotOutcome::ok : peer::SnapshotOutcome::refused;
    return peer::SnapshotReply{ShardId{chunk.at("shard")},
                               chunk.at("process"),
                               chunk.at("request"),
                               code,
                               Epoch{chunk.at("epoch")},
                               {Epoch{chunk.at("at_epoch")}, Seq{chunk.at("at_seq")}},
                               from_hex(chunk.at("next_key_hex")),
                               from_hex(chunk.at("records_hex"))};
  }
  if (meaning.contains("heartbeat")) {
    const json& beat = meaning.at("heartbeat");
    return peer::Heartbeat{ShardId{beat.at("shard")}, Epoch{beat.at("epoch")}, beat.at("process"),
                           beat.at("sent_ns")};
  }
  if (meaning.contains("lease_grant")) {
    const json& grant = meaning.at("lease_grant");
    return peer::LeaseGrant{ShardId{grant.at("shard")}, Epoch{grant.at("epoch")}, grant.at("process"),
                            grant.at("sent_ns"), grant.at("incarnation")};
  }
  if (meaning.contains("hello")) {
    const json& hello = meaning.at("hello");
    return peer::Hello{hello.at("feature"), hello.at("asks")};
  }
  if (meaning.contains("node_query")) {
    const json& query = meaning.at("node_query");
    return peer::NodeQuery{query.at("process"), query.at("request")};
  }
  if (meaning.contains("node_state")) {
    const json& state = meaning.at("node_state");
    return peer::NodeState{state.at("process"), state.at("request"), state.at("keeper")};
  }
  if (meaning.contains("copy_query")) {
    const json& query = meaning.at("copy_query");
    return peer::CopyQuery{ShardId{query.at("shard")}, query.at("process"), query.at("request")};
  }
  if (meaning.contains("copy_state")) {
    const json& copy = meaning.at("copy_state");
    return peer::CopyState{ShardId{copy.at("shard")}, copy.at("process"),
                           copy.at("request"),        static_cast<peer::CopyPart>(copy.at("part").get<int>()),
                           Seq{copy.at("commit")},    epochs_of(copy)};
  }
  if (meaning.contains("piece")) {
    const json& piece = meaning.at("piece");
    return peer::Piece{piece.at("message"), piece.at("size"), piece.at("offset"),
                       from_hex(piece.at("bytes_hex"))};
  }
  if (meaning.contains("piece_receipt")) {
    const json& receipt = meaning.at("piece_receipt");
    return peer::PieceReceipt{receipt.at("message"), receipt.at("upto")};
  }
  if (meaning.contains("time_request")) {
    const json& request = meaning.at("time_request");
    return peer::TimeRequest{ShardId{request.at("shard")}, request.at("process"), request.at("sent_ms")};
  }
  if (meaning.contains("time_reply")) {
    const json& reply = meaning.at("time_reply");
    return peer::TimeReply{ShardId{reply.at("shard")}, reply.at("process"), reply.at("sent_ms"),
                           reply.at("time_ms")};
  }
  if (meaning.contains("slots_request")) {
    const json& slots = meaning.at("slots_request");
    return peer::SlotsRequest{ShardId{slots.at("shard")},
                              slots.at("process"),
                              slots.at("request"),
                              ShardId{slots.at("taker")},
                              slots.at("placement"),
                              static_cast<peer::SlotsWanted>(slots.at("wanted").get<int>()),
                              {Epoch{slots.at("from_epoch")}, Seq{slots.at("from_seq")}},
                              from_hex(slots.at("from_key_hex")),
                              slots.at("max_bytes")};
  }
  if (meaning.contains("replica_room")) {
    const json& room = meaning.at("replica_room");
    return peer::ReplicaRoom{ShardId{room.at("shard")}, room.at("bytes"),
                             {room.value("now", UINT64_MAX), room.value("later", UINT64_MAX)}};
  }
  if (meaning.contains("damage_report")) {
    const json& report = meaning.at("damage_report");
    return peer::DamageReport{ShardId{report.at("shard")}, report.at("process"), report.at("incarnation")};
  }
  if (meaning.contains("copy_condition")) {
    const json& copy = meaning.at("copy_condition");
    return peer::CopyCondition{ShardId{copy.at("shard")}, copy.at("busy"), copy.at("slow"), copy.at("low"),
                               copy.at("full"), Epoch{copy.at("given_up")}, copy.at("moves")};
  }
  if (meaning.contains("quota_report")) {
    const json& report = meaning.at("quota_report");
    return peer::QuotaReport{report.at("process"), report.at("serial"), report.at("seen_process"),
                             report.at("seen_serial"), report.at("asks")};
  }
  if (meaning.contains("cut_request")) {
    const json& step = meaning.at("cut_request");
    return peer::CutRequest{ShardId{step.at("shard")}, step.at("process"), step.at("request")};
  }
  if (meaning.contains("cut_reply")) {
    const json& step = meaning.at("cut_reply");
    return peer::CutReply{ShardId{step.at("shard")}, step.at("process"), step.at("request"),
                          step.at("code").get<Errc>(), step.at("answer").get<std::string>()};
  }
  if (meaning.contains("source_checked")) {
    const json& answer = meaning.at("source_checked");
    return peer::SourceChecked{ShardId{answer.at("shard")}, answer.at("process"), Epoch{answer.at("epoch")}};
  }
  if (meaning.contains("transaction_step")) {
    const json& step = meaning.at("transaction_step");
    return peer::TransactionStep{
        .shard = ShardId{step.at("shard")},
        .from = ShardId{step.at("from")},
        .kind = peer::TransactionStep::Kind{step.at("step").get<std::uint8_t>()},
        .attempt = {ShardId{step.at("from")}, Epoch{step.at("epoch")}, step.at("number")},
        .home = SlotId{step.at("home")},
        .clock = step.at("clock"),
        .slot = SlotId{step.at("slot")},
        .version = {Epoch{step.at("intent_epoch")}, Seq{step.at("intent_seq")}}};
  }
  if (meaning.contains("key_lease_news")) {
    const json& news = meaning.at("key_lease_news");
    const LeaseId lease = parse_lease(news.at("lease").get<std::string>()).value();
    return peer::KeyLeaseNews{
        ShardId{news.at("shard")}, ShardId{news.at("from")}, news.at("asks"), {{lease, news.at("left_ms")}}};
  }
  if (meaning.contains("identity")) {
    const json& identity = meaning.at("identity");
    return peer::Identity{identity.at("founders").get<std::vector<std::uint64_t>>(),
                          identity.at("version"),
                          {{identity.at("keeper"), identity.at("since")}},
                          identity.at("echo"),
                          identity.at("address"),
                          identity.value("site", std::uint64_t{0})};
  }
  if (meaning.contains("slots_reply")) {
    const json& slots = meaning.at("slots_reply");
    return peer::SlotsReply{ShardId{slots.at("shard")},
                            slots.at("process"),
                            slots.at("request"),
                            outcome_of(slots.at("outcome")),
                            {Epoch{slots.at("at_epoch")}, Seq{slots.at("at_seq")}},
                            from_hex(slots.at("next_key_hex")),
                            slots.at("time_ms"),
                            slots.at("held"),
                            {Epoch{slots.at("last_epoch")}, Seq{slots.at("last_seq")}},
                            slots.at("records"),
                            from_hex(slots.at("events_hex")),
                            from_hex(slots.value("epochs_hex", std::string()))};
  }
  const json& reply = meaning.at("pull_reply");
  return peer::PullReply{ShardId{reply.at("shard")},
                         reply.at("process"),
                         reply.at("request"),
                         outcome_of(reply.at("outcome")),
                         Epoch{reply.at("epoch")},
                         {Epoch{reply.at("head_epoch")}, Seq{reply.at("head_seq")}},
                         Seq{reply.at("commit")},
                         from_hex(reply.at("frames_hex")),
                         epochs_of(reply)};
}

}  // namespace

std::vector<OpCode> asked_of(const json& asked) {
  std::vector<OpCode> codes;
  for (const json& name : asked) codes.push_back(op_code_of(name));
  return codes;
}

rpc::ControlAction control_action_of(const std::string& name) {
  static const std::map<std::string, rpc::ControlAction> kActions{
      {"hand_over", rpc::ControlAction::hand_over},
      {"promote", rpc::ControlAction::promote},
      {"promote_without_missing", rpc::ControlAction::promote_without_missing},
      {"add_node", rpc::ControlAction::add_node},
      {"remove_copy", rpc::ControlAction::remove_copy},
      {"give_keepers", rpc::ControlAction::give_keepers},
      {"add_shard", rpc::ControlAction::add_shard},
      {"weigh_shard", rpc::ControlAction::weigh_shard},
      {"limit_moves", rpc::ControlAction::limit_moves},
  };
  return kActions.at(name);
}

std::shared_ptr<const Session> session_of(const json& meaning) {
  if (!meaning.contains("session")) return nullptr;
  const json& session = meaning.at("session");
  auto all = std::make_shared<Session>(Session{session.at("topology_version"), {}});
  for (const json& place : session.at("seen"))
    all->seen.push_back({ShardId{place.at(0)}, {Epoch{place.at(1)}, Seq{place.at(2)}}});
  return all;
}

rpc::Request request_of(const json& meaning, std::deque<std::string>& storage) {
  rpc::Request request;
  request.session = session_of(meaning);
  request.request_id = meaning.at("request_id");
  request.client_id = meaning.at("client_id");
  request.number = meaning.at("number");
  const std::string type = meaning.at("type");
  if (type == "control") {
    const json& control = meaning.at("control");
    request.type = rpc::Type::control;
    request.control = std::make_shared<const rpc::Control>(
        rpc::Control{control_action_of(control.at("action")), control.at("shard"), control.at("node"),
                     control.value("names", std::vector<std::string>{}), control.value("amount", 0ULL),
                     control.value("only_tells", false)});
    return request;
  }
  if (type == "scan") {
    const json& scan = meaning.at("scan");
    request.type = rpc::Type::scan;
    request.read = read_mode_of(scan);
    request.scan = std::make_shared<const rpc::Scan>(
        rpc::Scan{ShardId{scan.at("shard")},
                  from_hex(scan.at("from_hex")),
                  from_hex(scan.at("to_hex")),
                  scan.at("down"),
                  scan.at("keys_only"),
                  scan.at("limit"),
                  {scan.value("group_from", std::uint64_t{0}), from_hex(scan.value("delimiter_hex", ""))},
                  scan.contains("with_types"),
                  scan.value("with_types", false),
                  scan.value("with_sizes", false),
                  scan.value("packs_keys", false),
                  scan.value("defers_large", false)});
    return request;
  }
  if (type == "slow") {
    request.type = rpc::Type::slow;
    request.whole = meaning.at("with_requests");
    request.is_probe = meaning.value("probe", false);
    return request;
  }
  if (type == "top") {
    request.type = rpc::Type::top;
    request.whole = meaning.at("samples");
    return request;
  }
  if (type == "release") {
    const json& range = meaning.at("release");
    request.type = rpc::Type::release;
    request.release = std::make_shared<const rpc::ReleaseRange>(
        rpc::ReleaseRange{ShardId{range.at("shard")}, range.at("end")});
    return request;
  }
  if (type != "operations") {
    request.type = type == "topology" ? rpc::Type::topology : rpc::Type::status;
    request.whole = meaning.value("whole", false);
    request.with_usage = meaning.value("with_usage", false);
    request.with_disk = meaning.value("with_disk", false);
    request.with_trust = meaning.value("with_trust", false);
    return request;
  }
  request.read = read_mode_of(meaning);
  request.ack = meaning.at("ack") == "local" ? AckMode::local : AckMode::committed;
  request.atomic = meaning.value("atomic", false);
  request.answers_early = meaning.value("answers_early", false);
  if (meaning.contains("wait")) {
    const json& wait = meaning.at("wait");
    request.wait = std::make_shared<const rpc::Wait>(rpc::Wait{wait.at("wait_ms"), wait.at("waited_ms"),
                                                               wait.at("park_ms"), wait.at("withdraws"),
                                                               version_of(wait)});
  }
  const std::uint64_t first = request.atomic ? 0 : std::exchange(request.number, 0);
  for (const json& operation : meaning.at("operations")) {
    request.operations.push_back(operation_of(operation, storage));
    if (first != 0)
      request.operations.back().number = operation.value("number", first + request.operations.size() - 1);
  }
  return request;
}

rpc::Reply reply_of(const json& meaning) {
  rpc::Reply reply;
  reply.request_id = meaning.at("request_id");
  reply.session = session_of(meaning);
  if (meaning.contains("error")) {
    const json& error = meaning.at("error");
    reply.body = Error{static_cast<Errc>(error.at("code").get<std::uint16_t>()), error.at("message")};
  } else if (meaning.contains("topology")) {
    const json& topology = meaning.at("topology");
    reply.body = rpc::TopologyReply{topology.at("version"), from_hex(topology.at("encoded_hex"))};
  } else if (meaning.contains("status")) {
    reply.body = status_of(meaning.at("status"));
  } else if (meaning.contains("control")) {
    reply.body = rpc::ControlReply{meaning.at("control").at("text")};
  } else if (meaning.contains("slow")) {
    reply.body = rpc::SlowReply{from_hex(meaning.at("slow").at("report_hex"))};
  } else if (meaning.contains("top")) {
    reply.body = rpc::TopReply{from_hex(meaning.at("top").at("report_hex"))};
  } else if (meaning.contains("release")) {
    reply.body = rpc::ReleaseReply{};
  } else if (meaning.contains("page")) {
    reply.body = page_of(meaning.at("page"));
  } else {
    std::vector<OperationResult> results;
    for (const json& result : meaning.at("results")) results.push_back(result_of(result));
    reply.body = std::move(results);
  }
  return reply;
}

FrameView frame_of(const json& meaning, std::deque<std::string>& storage) {
  FrameView frame;
  frame.shard = ShardId{meaning.at("shard")};
  frame.epoch = Epoch{meaning.at("epoch")};
  frame.prev = {Epoch{meaning.at("prev_epoch")}, Seq{meaning.at("prev_seq")}};
  frame.commit = Seq{meaning.at("commit")};
  for (const json& event : meaning.at("events")) {
    const std::string type = event.at("type");
    const auto code = type == "put"      ? EventType::put
                      : type == "remove" ? EventType::remove
                                         : EventType::epoch_start;
    frame.events.push_back(
        {code,
         keep(event.at("key_hex"), storage),
         keep(event.at("value_hex"), storage),
         event.value("expires_ms", std::uint64_t{0}),
         {Epoch{event.value("epoch", std::uint64_t{0})}, Seq{event.value("seq", std::uint64_t{0})}}});
  }
  return frame;
}

peer::Message peer_message_of(const json& meaning) {
  return {NodeId{meaning.at("from")}, meaning.at("topology_id"), body_of(meaning)};
}

}  // namespace dkv::test
