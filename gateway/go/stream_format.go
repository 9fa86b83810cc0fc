package distrikv

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The messages of the stream and their limits, as messages/README.md defines them.
const (
	maxMessageBytes   = 64 << 10
	maxCallBytes      = 16 << 10
	maxCallOperations = 256 // including those for content types
	maxOpenCalls      = 4096

	protocolVersion, errorType, operationsType = 1, 0, 1
	typeKey                                    = "\xff\xffdkv\xfftype"

	// Beyond these, HTTP has refusals of its own.
	maxUsualTTL            = 50 * 365 * 24 * time.Hour
	maxIdempotencyKeyBytes = 255
	minLeaseMs, maxLeaseMs = 2000, 24 * 60 * 60 * 1000

	wireGet, wirePut, wireDelete, wireIncrement, wireTouch, wireCheck = 1, 2, 3, 4, 5, 6

	wireOK, wireMoved, wireTooLarge, wireConditionFailed, wireInternal, wireRepeat = 0, 2, 4, 14, 13, 21
)

// wireErrors has the name and the status that HTTP gives each code.
var wireErrors = [...]struct {
	code   Code
	status int
}{
	1: {ErrNotFound, 404}, 3: {ErrBadRequest, 400}, 4: {ErrTooLarge, 413}, 5: {ErrBadRequest, 400}, 6: {ErrOverloaded, 429},
	7: {ErrUnavailable, 503}, 8: {ErrUnknownOutcome, 504}, 9: {ErrDiskFull, 507}, 10: {ErrIO, 500}, 11: {ErrCorrupt, 500},
	12: {ErrInternal, 500}, 13: {ErrInternal, 500}, 14: {ErrConditionFailed, 412}, 15: {ErrNotACounter, 409}, 16: {ErrConflict, 409},
	17: {ErrReused, 422}, 18: {ErrUnauthenticated, 401}, 19: {ErrForbidden, 403}, 20: {ErrLeaseEnded, 410}, 21: {ErrUnavailable, 503},
}

// A streamCall is a request as the stream carries it. The zero value means that it needs a plain request.
type streamCall struct {
	ops                         []Op
	bytes                       int // of its keys and values
	isAtomic, localAck, anyCopy bool
}

// newStreamCall leaves to HTTP what is large, and what only HTTP would refuse, so that the errors are the same.
func newStreamCall(ops []Op, o *options, isAtomic, localAck bool) streamCall {
	call := streamCall{ops: ops, isAtomic: isAtomic, localAck: localAck, anyCopy: o.read != ""}
	for i := range ops {
		op := &ops[i]
		if call.bytes += len(op.key) + len(op.value); op.options.ifValue != nil {
			call.bytes += len(*op.options.ifValue)
		}
		if !op.fitsStream(isAtomic) {
			return streamCall{}
		}
	}
	key := o.idempotencyKey
	if call.bytes > maxCallBytes || call.count() > maxCallOperations || contains(ops, getOp) && hasWrite(ops) ||
		len(key) > maxIdempotencyKeyBytes || key != strings.Trim(key, ` "`) {
		return streamCall{}
	}
	return call
}

func (op *Op) fitsStream(isAtomic bool) bool {
	switch o := op.options; {
	case op.isPrefix:
		return isAtomic && op.typ == checkOp // a get is a scan
	case op.typ == checkOp && !o.hasCondition(), op.typ == touchOp && !o.has(kindTTL):
		return false
	default:
		return op.key != "" && op.key != typeKey && (o.duration <= maxUsualTTL || o.duration == Forever) && (o.lease == "" || isLeaseID(o.lease))
	}
}

func isLeaseID(id string) bool {
	var numbers [4]uint64 // its slot, its version and its TTL
	parts := strings.Split(id, "-")
	for i := 0; i < len(numbers) && len(parts) == len(numbers); i++ {
		if numbers[i], _ = strconv.ParseUint(parts[i], 10, 64); strconv.FormatUint(numbers[i], 10) != parts[i] {
			return false
		}
	}
	return numbers[0] < slotCount && numbers[3] >= minLeaseMs && numbers[3] <= maxLeaseMs
}

// isStoredAsGiven is false for a content type that PUT /v1/kv may drop, trim or refuse, unlike a batch.
func isStoredAsGiven(contentType string) bool {
	lower := strings.ToLower(contentType)
	return lower == strings.TrimSpace(lower) && lower != "application/octet-stream" &&
		!strings.HasPrefix(lower, "application/x-www-form-urlencoded") && !strings.HasPrefix(lower, "multipart/form-data")
}

func (o *options) hasCondition() bool {
	return o.ifMatch != "" || o.ifNoneMatch != "" || o.ifValue != nil
}

// hasTypeOperation reports whether a second operation carries its content type.
func (op *Op) hasTypeOperation() bool {
	return op.typ == getOp && !op.isBare || op.options.contentType != ""
}

func (c *streamCall) count() int {
	count := len(c.ops)
	for i := range c.ops {
		if c.ops[i].hasTypeOperation() {
			count++
		}
	}
	return count
}

func (p packer) call(r *request, id uint64, deadlineMs int64) packer {
	return p.array(3).uint(uint64(deadlineMs)).str(r.idempotencyKey).request(&r.onStream, id, r.session)
}

func (p packer) cancel(id uint64) packer { return p.array(1).uint(id) }

func (p packer) request(c *streamCall, id uint64, session *Session) packer {
	p = p.array(6 + oneIf(session != nil)).uint(protocolVersion).uint(operationsType).uint(id).uint(0).uint(0)
	p = p.array(3 + oneIf(c.isAtomic)).uint(uint64(oneIf(c.anyCopy))).uint(uint64(oneIf(c.localAck))).array(c.count())
	for i := range c.ops {
		op := &c.ops[i]
		if p = p.operation(op); op.typ == getOp && op.hasTypeOperation() {
			p = p.array(2).uint(wireGet).bin(typeKey)
		} else if op.hasTypeOperation() {
			p = p.array(3).uint(wirePut).bin(typeKey).bin(op.options.contentType)
		}
	}
	if c.isAtomic {
		p = p.bool(true)
	}
	if session != nil {
		p = p.session(session)
	}
	return p
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// operation leaves out the defaults at the end.
func (p packer) operation(op *Op) packer {
	o := op.options
	optional := oneIf(o.hasCondition()) // of a condition, a TTL and bounds, in this order
	if o.min != "" || o.max != "" {
		optional = 3
	} else if op.typ != touchOp && (o.lease != "" || o.ttl != "" && o.duration != Forever) {
		optional = 2
	}
	start := func(fields int) packer { return p.array(fields + optional).uint(op.typ.number).bin(op.key) }
	switch op.typ {
	case putOp:
		if op.isBare && optional == 0 {
			return start(3).bin(op.value)
		}
		p = start(4).bin(op.value).bool(!op.isBare)
	case incrementOp:
		p = start(4).signed(op.by)
	case touchOp:
		p = start(3).ttl(o)
	default:
		p = start(2 + oneIf(op.isPrefix))
	}
	if optional >= 1 {
		p = p.condition(o)
	}
	if optional >= 2 {
		p = p.ttl(o)
	}
	if optional >= 3 {
		p = p.array(4).signed(numberOr(o.min, math.MinInt64)).signed(numberOr(o.max, math.MaxInt64))
	}
	if op.isPrefix {
		p = p.bool(true)
	}
	return p
}

func numberOr(text string, fallback int64) int64 {
	if text != "" {
		fallback, _ = strconv.ParseInt(text, 10, 64)
	}
	return fallback
}

func (p packer) signed(n int64) packer {
	if n < 0 {
		return p.bool(true).uint(-uint64(n))
	}
	return p.bool(false).uint(uint64(n))
}

func (p packer) condition(o *options) packer {
	switch {
	case o.ifValue != nil:
		return p.array(2).uint(4).bin(*o.ifValue)
	case o.ifNoneMatch != "":
		return p.array(1).uint(3)
	case o.ifMatch == "*":
		return p.array(1).uint(2)
	case o.ifMatch != "":
		version, _ := ParseVersion(o.ifMatch)
		return p.array(3).uint(1).uint(version.Epoch).uint(version.Seq)
	}
	return p.array(1).uint(0)
}

func (p packer) ttl(o *options) packer {
	switch {
	case o.lease != "":
		return p.array(3).uint(3).str(o.lease).uint(0)
	case o.ttl == "keep":
		return p.array(1).uint(1)
	case o.ttl != "" && o.duration != Forever:
		return p.array(2).uint(2).uint(uint64(ceilMs(o.duration)))
	}
	return p.array(1).uint(0)
}

func (p packer) session(s *Session) packer {
	s.mu.Lock()
	defer s.mu.Unlock()
	p = p.array(2).uint(s.topology).array(len(s.seen))
	for _, shard := range sortedKeys(s.seen) {
		p = p.array(3).uint(shard).uint(s.seen[shard].Epoch).uint(s.seen[shard].Seq)
	}
	return p
}

// A ping has a position in the calls that were sent, and its pong shows that the node has read them.
func pingOf(position int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(position)) }

func positionOfPong(payload []byte) int64 {
	if len(payload) != 8 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(payload))
}

// messageHead reads what precedes the replies.
func (u *unpacker) messageHead() (clock time.Duration, topologyVersion uint64) {
	fields := u.array()
	clock, topologyVersion = time.Duration(u.uint())*time.Millisecond, u.uint()
	u.require(fields >= 2 && clock >= 0)
	u.skip(fields - 2)
	return clock, topologyVersion
}

func (u *unpacker) replyHead() (fields int, kind, id uint64) {
	fields = u.array()
	u.require(fields >= 4 && u.uint() == protocolVersion)
	return fields, u.uint(), u.uint()
}

// nextReply returns a view of it.
func (u *unpacker) nextReply() (id uint64, content []byte) {
	start := u.rest
	fields, _, id := u.replyHead()
	u.skip(fields - 3)
	return id, start[:len(start)-len(u.rest)]
}

// A streamReply has either results or a refusal of the whole call.
type streamReply struct {
	results     []Result
	refusal     error
	refusalCode uint64
	status      int // as over HTTP, as far as it tells whether the node has served the call
}

// loneResult has what a request for one key would return.
func (r *streamReply) loneResult(op *Op) (Result, error) {
	if r.refusal != nil {
		return Result{}, r.refusal
	}
	result := r.results[0]
	if result.Err != nil {
		return Result{}, result.Err
	}
	if op.typ == deleteOp {
		result.Version = Version{}
	}
	return result, nil
}

// decodeReply returns false if the reply is malformed. It merges the reply's session, if there is one to merge into.
func decodeReply(content []byte, ops []Op, session *Session) (r streamReply, isValid bool) {
	u := &unpacker{rest: content}
	fields, kind, _ := u.replyHead()
	if kind == errorType {
		u.require(fields == 4 && u.array() == 2)
		r.refusalCode = u.uint()
		j := u.failure(r.refusalCode)
		r.refusal, r.status = j.Error.toError(j.Status, Version{}), j.Status
		return r, !u.failed && len(u.rest) == 0
	}
	u.require(kind == operationsType && fields <= 5 && u.array() == (&streamCall{ops: ops}).count())
	r.results, r.status = make([]Result, len(ops)), math.MaxInt
	for i := range ops {
		var j resultJSON
		u.resultOf(&ops[i], &j)
		if r.results[i] = ops[i].toResult(&j); j.Error == nil || j.Error.Code != ErrConflict {
			r.status = smaller(r.status, j.Status)
		}
	}
	if fields == 5 {
		if topology, seen := u.session(); session != nil && !u.failed {
			session.merge(topology, seen)
		}
	}
	return r, !u.failed && len(u.rest) == 0
}

// resultOf also reads the result for the content type, which tells a get's lease.
func (u *unpacker) resultOf(op *Op, j *resultJSON) {
	ttlMs := u.result(j)
	u.require(len(j.ValueBytes) == 0 || op.typ == getOp || op.typ == incrementOp)
	if j.ValueBytes = append([]byte{}, j.ValueBytes...); ttlMs != 0 {
		own := ttlMs
		j.TTLMs = &own
	}
	if op.isPrefix && j.Error != nil {
		j.Version = Version{}
	}
	if op.hasTypeOperation() {
		var second resultJSON
		if slotPlusOne := u.result(&second); op.typ == getOp {
			if j.ContentType = string(second.ValueBytes); slotPlusOne != 0 {
				j.Lease = fmt.Sprintf("%d-%v-%d", slotPlusOne-1, second.Version, ttlMs)
			}
		}
	}
}

// result sets a view of the value.
func (u *unpacker) result(j *resultJSON) (ttlMs int64) {
	fields, code := u.array(), u.uint()
	if code != wireOK {
		if *j = u.failure(code); code == wireConditionFailed {
			j.Version, fields = Version{u.uint(), u.uint()}, fields-2
		}
		u.require(fields == 2)
		return 0
	}
	if j.Status, j.Version = http.StatusOK, (Version{u.uint(), u.uint()}); u.bool() {
		j.Status = http.StatusCreated
	}
	if j.ValueBytes = u.bytes(); fields == 6 {
		ttlMs = int64(u.uint())
	}
	u.require(fields == 5 || fields == 6)
	return ttlMs
}

// failure reads the message that follows the code.
func (u *unpacker) failure(code uint64) resultJSON {
	if u.require(code != wireOK && code != wireMoved); u.failed || code >= uint64(len(wireErrors)) {
		code = wireInternal
	}
	return resultJSON{Status: wireErrors[code].status, Error: &errorJSON{wireErrors[code].code, string(u.bytes())}}
}

func (u *unpacker) session() (topology uint64, seen map[uint64]Version) {
	u.require(u.array() == 2)
	topology, seen = u.uint(), map[uint64]Version{}
	for left := u.array(); left > 0 && !u.failed; left-- {
		u.require(u.array() == 3)
		shard := u.uint()
		seen[shard] = Version{u.uint(), u.uint()}
	}
	return topology, seen
}
