package distrikv

import (
	"encoding/json"
	"net/http"
	"strconv"
	"unicode/utf8"
)

// An opType describes one operation of the HTTP API.
type opType struct {
	name    string // in a batch
	number  uint64 // on a stream
	method  string // of a request of its own, if it has one
	suffix  string // of that request's path
	takes   optionKind
	isWrite bool
}

var (
	getOp       = &opType{"get", wireGet, http.MethodGet, "", 0, false}
	putOp       = &opType{"put", wirePut, http.MethodPut, "", kindCondition | kindTTL | kindLease | kindContentType, true}
	deleteOp    = &opType{"delete", wireDelete, http.MethodDelete, "", kindCondition, true}
	incrementOp = &opType{"increment", wireIncrement, http.MethodPost, "/incr", kindCondition | kindTTL | kindMin | kindMax, true}
	touchOp     = &opType{"touch", wireTouch, http.MethodPost, "/touch", kindCondition | kindTTL | kindLease, true}
	checkOp     = &opType{"check", wireCheck, "", "", kindCondition, false}
)

// An Op is one operation of a batch or a transaction. It has its own copy of the value, and can be used many times.
type Op struct {
	typ      *opType
	key      string
	isPrefix bool
	isBare   bool // its caller needs neither Created, nor the content type and the lease, which cost the node a lookup
	value    string
	by       int64
	options  *options
	queue    string // the name of the queue whose job it adds or finishes
	lock     *Lock  // whose check it is
	job      *Job   // that it finishes
	err      error  // reported by the call that gets the operation
}

// A Result is the outcome of one operation.
type Result struct {
	// Entry is the record of a get. After a write it has the key and the new version.
	Entry
	// Missing is true if a get, delete or touch found no key. That is not a failure.
	Missing bool
	// Created is true if a put has created the key.
	Created bool
	// Counter is the sum after an increment.
	Counter int64
	// Entries are the records of OpGetPrefix, in key order. Version is then that of the prefix.
	Entries []Entry
	// Err is the operation's failure in a batch that is not atomic.
	Err error
}

// OpGet reads a key.
func OpGet(key string) Op { return Op{typ: getOp, key: key}.with(nil, 0) }

// OpPut is the operation of [Client.Put].
func OpPut(key string, value []byte, opts ...Option) Op {
	return Op{typ: putOp, key: key, value: string(value)}.with(opts, 0)
}

// OpDelete is the operation of [Client.Delete].
func OpDelete(key string, opts ...Option) Op { return Op{typ: deleteOp, key: key}.with(opts, 0) }

// OpIncrement is the operation of [Client.Increment].
func OpIncrement(key string, by int64, opts ...Option) Op {
	return Op{typ: incrementOp, key: key, by: by}.with(opts, 0)
}

// OpTouch is the operation of [Client.Touch].
func OpTouch(key string, opts ...Option) Op { return Op{typ: touchOp, key: key}.with(opts, 0) }

// OpCheck tests a condition, and writes nothing. Beside a write, it needs an atomic batch.
func OpCheck(key string, condition Option) Op {
	return Op{typ: checkOp, key: key}.with([]Option{condition}, 0)
}

// OpGetPrefix reads up to 1,000 keys at one instant. It belongs in an atomic batch, before the writes.
func OpGetPrefix(prefix string) Op { return Op{typ: getOp, key: prefix, isPrefix: true}.with(nil, 0) }

// OpCheckPrefix fails if a key with the prefix was changed, added or deleted since the prefix had this version.
// It belongs in an atomic batch, before the writes.
func OpCheckPrefix(prefix string, version Version) Op {
	return Op{typ: checkOp, key: prefix, isPrefix: true, options: &options{ifMatch: version.etag()}}
}

// with adds the operation's own options, and those of the call that it also accepts.
func (op Op) with(opts []Option, ofCall optionKind) Op {
	op.options, op.err = parseOptions(op.typ.name, op.typ.takes|ofCall, opts)
	return op
}

func (op *Op) validate() error {
	if op.typ == nil {
		return newError(ErrBadRequest, "the operation is empty; create it with a function such as OpPut")
	}
	if op.err != nil {
		return op.name(op.err)
	}
	return nil
}

// name returns the error as one of this operation.
func (op *Op) name(err error) error { return named(err, op.operation(), op.subject()) }

// operation is the name that errors and the hook show.
func (op *Op) operation() string {
	switch {
	case op.typ == nil:
		return ""
	case op.typ == finishJobOp:
		return finishCall
	case op.typ == addJobOp || op.queue != "": // also after it has become a put
		return addCall
	}
	return op.typ.name
}

// subject is the key that errors and the hook show.
func (op *Op) subject() string {
	if op.queue != "" {
		return op.queue
	}
	return op.key
}

type opJSON struct {
	Op           string      `json:"op"`
	Key          *string     `json:"key,omitempty"`
	KeyBytes     []byte      `json:"key_b64,omitempty"`
	Prefix       *string     `json:"prefix,omitempty"`
	PrefixBytes  []byte      `json:"prefix_b64,omitempty"`
	Value        *string     `json:"value,omitempty"`
	ValueBytes   []byte      `json:"value_b64,omitempty"`
	IfValue      *string     `json:"if_value,omitempty"`
	IfValueBytes []byte      `json:"if_value_b64,omitempty"`
	IfMatch      string      `json:"if_match,omitempty"`
	IfNoneMatch  string      `json:"if_none_match,omitempty"`
	By           *int64      `json:"by,omitempty"`
	Min          json.Number `json:"min,omitempty"`
	Max          json.Number `json:"max,omitempty"`
	TTL          string      `json:"ttl,omitempty"`
	Lease        string      `json:"lease,omitempty"`
	ContentType  string      `json:"content_type,omitempty"`
}

func (op *Op) toJSON() opJSON {
	o := op.options
	j := opJSON{Op: op.typ.name, IfMatch: o.ifMatch, IfNoneMatch: o.ifNoneMatch, Min: json.Number(o.min), Max: json.Number(o.max),
		TTL: o.ttl, Lease: o.lease, ContentType: o.contentType}
	j.IfValue, j.IfValueBytes = textOrBytes(o.ifValue)
	if op.isPrefix {
		j.Prefix, j.PrefixBytes = textOrBytes(&op.key)
	} else {
		j.Key, j.KeyBytes = textOrBytes(&op.key)
	}
	switch op.typ {
	case putOp:
		j.Value, j.ValueBytes = textOrBytes(&op.value)
	case incrementOp:
		j.By = &op.by
	}
	return j
}

// textOrBytes chooses base64 where JSON text would replace invalid UTF-8, or take six bytes for a control character.
func textOrBytes(data *string) (*string, []byte) {
	if data == nil || utf8.ValidString(*data) && !hasControlBytes(*data) {
		return data, nil
	}
	return nil, []byte(*data)
}

type resultJSON struct {
	entryJSON
	Status int         `json:"status"`
	Error  *errorJSON  `json:"error"`
	Items  []entryJSON `json:"items"`
}

func (op *Op) toResult(j *resultJSON) (result Result) {
	switch {
	case j.Error == nil:
		result = Result{Entry: j.toEntry(), Created: j.Status == http.StatusCreated, Entries: toEntries(j.Items)}
		if op.typ == incrementOp {
			var err error
			if result.Counter, err = strconv.ParseInt(string(result.Value), 10, 64); err != nil {
				result.Err = newError(ErrInternal, "the reply to an increment is not a number")
			}
		}
	case j.Error.Code == ErrNotFound:
		result.Missing = true
	default:
		failure := j.Error.toError(j.Status, j.Version)
		if op.lock != nil && failure.Code == ErrConditionFailed && !op.lock.mayHaveWritten(j.Version) {
			failure = wrapError(ErrConditionFailed, "the lock is lost", failure)
			failure.Version, failure.isFenced = j.Version, true
		}
		result.Err = failure
	}
	result.Key = op.key
	return result
}
