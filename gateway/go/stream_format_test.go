package distrikv

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"testing"
	"time"
)

type hexText string

func (h *hexText) UnmarshalText(text []byte) error {
	data, err := hex.DecodeString(string(text))
	*h = hexText(data)
	return err
}

type vectorOp struct {
	Op        string
	Key       hexText `json:"key_hex"`
	Value     hexText `json:"value_hex"`
	Prefix    bool
	Created   bool `json:"report_created"`
	Amount    int64
	Min, Max  *int64
	TTL       any `json:"ttl_ms"`
	Condition *struct {
		Kind       string
		Epoch, Seq uint64
		Value      hexText `json:"value_hex"`
	}
}

type vectorResult struct {
	Code, Epoch, Seq uint64
	Message          string
	Created          bool
	Value            hexText `json:"value_hex"`
	TTLMs            int64   `json:"ttl_ms"`
}

type vectorSession struct {
	Version uint64 `json:"topology_version"`
	Seen    [][3]uint64
}

type vector struct {
	Name    string
	Bytes   hexText `json:"hex"`
	Asked   []string
	Request struct {
		Type, Read, Ack string
		ID              uint64 `json:"request_id"`
		ClientID        uint64 `json:"client_id"`
		Atomic          bool
		Operations      []vectorOp
		Session         *vectorSession
		Wait            any
	}
	Reply struct {
		Results []vectorResult
		Error   *vectorResult
		Session *vectorSession
	}
}

func vectors(t *testing.T, section string) []vector { return vectorsIn(t, "vectors.json", section) }

func vectorsIn(t *testing.T, name, section string) (list []vector) {
	var file map[string]json.RawMessage
	text, err := os.ReadFile("../../messages/" + name)
	if err == nil && json.Unmarshal(text, &file) == nil {
		err = json.Unmarshal(file[section], &list)
	}
	if err != nil || len(list) == 0 {
		t.Fatal("cannot read the vectors:", section, err)
	}
	return list
}

func (s *vectorSession) toSession() *Session {
	if s == nil {
		return nil
	}
	session := &Session{topology: s.Version, seen: map[uint64]Version{}}
	for _, seen := range s.Seen {
		session.seen[seen[0]] = Version{seen[1], seen[2]}
	}
	return session
}

var vectorTypes = map[string]*opType{"get": getOp, "put": putOp, "remove": deleteOp, "increment": incrementOp, "touch": touchOp, "check": checkOp}

func (v *vectorOp) toOp() Op {
	var opts []Option
	if c := v.Condition; c != nil {
		ifVersion := newOption("", kindCondition, func(o *options) { o.ifMatch = Version{c.Epoch, c.Seq}.etag() }) // also for 0-0
		opts = append(opts, map[string]Option{"version": ifVersion, "exists": IfExists(), "missing": IfMissing(), "value": IfValue([]byte(c.Value))}[c.Kind])
	}
	if ms, isNumber := v.TTL.(float64); isNumber {
		opts = append(opts, TTL(time.Duration(ms)*time.Millisecond))
	} else if v.TTL != nil {
		opts = append(opts, map[any]Option{"keep": KeepTTL(), "forever": TTL(Forever)}[v.TTL])
	}
	if v.Min != nil {
		opts = append(opts, Min(*v.Min))
	}
	if v.Max != nil {
		opts = append(opts, Max(*v.Max))
	}
	return Op{typ: vectorTypes[v.Op], key: string(v.Key), value: string(v.Value), by: v.Amount, isPrefix: v.Prefix}.with(opts, 0)
}

func TestRequestsMatchTheVectors(t *testing.T) {
	checked := 0
	for _, v := range vectors(t, "rpc_requests") {
		if r := v.Request; r.Type == "operations" && r.ClientID == 0 && r.Wait == nil {
			call := streamCall{isAtomic: r.Atomic, localAck: r.Ack == "local", anyCopy: r.Read == "replica"}
			for i := range r.Operations {
				op := r.Operations[i].toOp()
				op.isBare = op.typ == getOp || !r.Operations[i].Created
				call.ops = append(call.ops, op)
			}
			if got := (packer{}).request(&call, r.ID, r.Session.toSession()); string(got) != string(v.Bytes) {
				t.Errorf("%s: got %x, want %x", v.Name, got, v.Bytes)
			}
			checked++
		}
	}
	if checked < 30 {
		t.Fatal("too few vectors:", checked)
	}
	want := vectors(t, "lease_requests")[4]
	leased := OpPut("leader", []byte("me"), WithLease("8113-7-1042-15000"))
	leased.isBare = true
	if got := (packer{}).request(&streamCall{ops: []Op{leased}}, 1, nil); string(got) != string(want.Bytes) {
		t.Errorf("%s: got %x, want %x", want.Name, got, want.Bytes)
	}
}

func (v *vector) askedOps() (ops []Op) {
	for _, name := range v.Asked {
		ops = append(ops, Op{typ: vectorTypes[name], options: &noOptions, isBare: true})
	}
	return ops
}

func (v vectorResult) toResult(op *Op) Result {
	j := resultJSON{Status: 200 + oneIf(v.Created), entryJSON: entryJSON{Value: string(v.Value), Version: Version{v.Epoch, v.Seq}}}
	if v.TTLMs != 0 {
		j.TTLMs = &v.TTLMs
	}
	if v.Code != 0 {
		j.Status, j.Error = wireErrors[v.Code].status, &errorJSON{wireErrors[v.Code].code, v.Message}
	}
	return op.toResult(&j)
}

func TestRepliesMatchTheVectors(t *testing.T) {
	for _, v := range vectors(t, "rpc_replies") {
		ops, session, want := v.askedOps(), &Session{}, streamReply{}
		if len(ops) == 0 || strings.Contains(string(v.Bytes), "127.0.0.") { // a stream has no other types, and no "moved"
			continue
		}
		for i, result := range v.Reply.Results {
			want.results = append(want.results, result.toResult(&ops[i]))
		}
		if v.Reply.Error != nil {
			want.refusal = v.Reply.Error.toResult(&ops[0]).Err
		}
		got, isValid := decodeReply([]byte(v.Bytes), ops, session)
		if !isValid || fmt.Sprint(got.results, got.refusal) != fmt.Sprint(want.results, want.refusal) {
			t.Errorf("%s: got %v, want %v", v.Name, got, want)
		}
		if v.Reply.Session != nil && session.String() != v.Reply.Session.toSession().String() {
			t.Errorf("%s: got the session %v", v.Name, session)
		}
	}
	for _, v := range vectors(t, "rpc_replies_refused") {
		if _, isValid := decodeReply([]byte(v.Bytes), v.askedOps(), nil); isValid {
			t.Error("accepted", v.Name)
		}
	}
}

func TestEnvelopesMatchTheVectors(t *testing.T) {
	const file = "stream_vectors.json"
	put := &request{idempotencyKey: "order-17", onStream: streamCall{ops: []Op{OpPut("city", []byte("Delhi"))}}}
	for want, got := range map[hexText]packer{
		vectorsIn(t, file, "calls")[1].Bytes:   packer{}.call(&request{onStream: streamCall{ops: []Op{OpGet("city")}}}, 2, 5000),
		vectorsIn(t, file, "calls")[2].Bytes:   packer{}.call(put, 300, 70000),
		vectorsIn(t, file, "cancels")[1].Bytes: packer{}.cancel(1 << 40),
	} {
		if string(got) != string(want) {
			t.Errorf("got %x, want %x", got, want)
		}
	}
	u := &unpacker{rest: []byte(vectorsIn(t, file, "to_client")[1].Bytes)}
	clock, version := u.messageHead()
	first, _ := u.nextReply()
	second, _ := u.nextReply()
	if got := fmt.Sprint(clock, version, first, second, len(u.rest), u.failed); got != "1m10.001s 300 2 300 0 false" {
		t.Error("got", got)
	}
}

func damaged(random *rand.Rand, data []byte) []byte {
	for edits := random.Intn(4); edits > 0 && len(data) > 0; edits-- {
		switch at := random.Intn(len(data)); random.Intn(4) {
		case 0:
			data = data[:at]
		case 1:
			data = append(data[:at:at], append([]byte{0xc4 + byte(random.Intn(26)), 0xff, 0xff}, data[at:]...)...)
		default:
			data[at] = byte(random.Intn(256))
		}
	}
	return data
}

func TestADamagedReplyIsRefusedOrWhole(t *testing.T) {
	random, replies := rand.New(rand.NewSource(1)), vectors(t, "rpc_replies")
	for i := 0; i < 30_000; i++ {
		v := replies[random.Intn(len(replies))]
		data, ops := damaged(random, []byte(v.Bytes)), v.askedOps()
		if len(ops) == 2 && random.Intn(2) == 0 { // the second result is then a content type
			ops = []Op{OpGet("k")}
		}
		u := &unpacker{rest: data}
		_, content := u.nextReply()
		got, isValid := decodeReply(data, ops, &Session{})
		if isValid && (u.failed || len(content) != len(data) || got.refusal == nil && len(got.results) != len(ops)) {
			t.Fatalf("accepted %x", data)
		}
	}
}

func TestPackedValuesAreReadBackOrSkipped(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for i := 0; i < 500; i++ {
		n, text := random.Uint64()>>random.Intn(64), strings.Repeat("x", random.Intn(1<<random.Intn(18)))
		p := packer{}.uint(n).str(text).bin(text).array(len(text))
		p = append(p, text...) // each of its bytes is a number
		u, skipping := &unpacker{rest: p}, &unpacker{rest: p}
		skipping.skip(4)
		if u.uint() != n || string(u.bytes()) != text || string(u.bytes()) != text || u.array() != len(text) || skipping.failed || len(skipping.rest) > 0 {
			t.Fatal("failed with", n, "and", len(text), "bytes")
		}
	}
}

func TestFragmentsAreJoinedAndDamagedFramesEndInAnError(t *testing.T) {
	long := strings.Repeat("x", 300)
	frames := "\x02\x01a" + "\x89\x01p" + "\x00\x00" + "\x80\x7e\x01\x2c" + long + "\x82\x7f\x00\x00\x00\x00\x00\x00\x00\x01b" + "\x88\x00"
	readAll := func(data []byte) (seen string) {
		for r := (&frameReader{input: bufio.NewReaderSize(bytes.NewReader(data), 16)}); ; {
			opcode, payload, err := r.next()
			if err != nil {
				return seen + err.Error()
			}
			seen += fmt.Sprintf("%d:%s ", opcode, payload)
		}
	}
	if got := readAll([]byte(frames)); got != "9:p 2:a"+long+" 2:b 8: EOF" {
		t.Error("got", got)
	}
	for _, bad := range []string{"\x81\x00", "\xc2\x00", "\x82\x80", "\x80\x00", "\x09\x00", "\x02\x00\x82\x00", "\x82\x7f\xff\xff\xff\xff\xff\xff\xff\xff"} {
		if got := readAll([]byte(bad)); got != errBadFrame.Error() {
			t.Errorf("%x: got %s", bad, got)
		}
	}
	for i, random := 0, rand.New(rand.NewSource(1)); i < 5000; i++ {
		readAll(damaged(random, []byte(frames)))
	}
}
