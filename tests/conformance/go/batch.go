package main

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"distrikv"
)

var session distrikv.Session

type batchLine struct {
	Operations                  []operationJSON
	Atomic, Session, Concurrent bool
	Once, Read                  string
	Patience                    int64 `json:"patience_us"`
}

type prefixJSON struct {
	Prefix      string
	PrefixBytes []byte `json:"prefix_b64"`
}

func (j prefixJSON) prefix() string { return j.Prefix + string(j.PrefixBytes) }

type operationJSON struct {
	prefixJSON
	Op, Key, Value, TTL, Lease string
	By                         int64
	Min, Max                   *int64
	KeyBytes                   []byte `json:"key_b64"`
	ValueBytes                 []byte `json:"value_b64"`
	IfValue                    []byte `json:"if_value_b64"`
	IfMatch                    string `json:"if_match"`
	IfNoneMatch                string `json:"if_none_match"`
	ContentType                string `json:"content_type"`
}

func when(applies bool, option distrikv.Option) distrikv.Option {
	if applies {
		return option
	}
	return distrikv.Option{}
}

func (j operationJSON) condition() distrikv.Option {
	switch {
	case j.IfValue != nil:
		return distrikv.IfValue(j.IfValue)
	case j.IfMatch == "*":
		return distrikv.IfExists()
	case j.IfMatch != "":
		return distrikv.IfVersion(must(distrikv.ParseVersion(j.IfMatch)))
	}
	return when(j.IfNoneMatch != "", distrikv.IfMissing())
}

func (j operationJSON) expiry() distrikv.Option {
	switch j.TTL {
	case "":
		return when(j.Lease != "", distrikv.WithLease(j.Lease))
	case "keep":
		return distrikv.KeepTTL()
	case "forever":
		return distrikv.TTL(distrikv.Forever)
	}
	return distrikv.TTL(must(time.ParseDuration(j.TTL)))
}

func (j operationJSON) toOp() distrikv.Op {
	key := j.Key + string(j.KeyBytes)
	opts := []distrikv.Option{j.condition(), j.expiry(), when(j.ContentType != "", distrikv.ContentType(j.ContentType))}
	if j.Min != nil {
		opts = append(opts, distrikv.Min(*j.Min))
	}
	if j.Max != nil {
		opts = append(opts, distrikv.Max(*j.Max))
	}
	switch {
	case j.prefix() != "" && j.Op == "get":
		return distrikv.OpGetPrefix(j.prefix())
	case j.prefix() != "":
		return distrikv.OpCheckPrefix(j.prefix(), must(distrikv.ParseVersion(j.IfMatch)))
	case j.Op == "get":
		return distrikv.OpGet(key)
	case j.Op == "put":
		return distrikv.OpPut(key, append(j.ValueBytes, j.Value...), opts...)
	case j.Op == "delete":
		return distrikv.OpDelete(key, opts...)
	case j.Op == "increment":
		return distrikv.OpIncrement(key, j.By, opts...)
	case j.Op == "touch":
		return distrikv.OpTouch(key, opts...)
	}
	return distrikv.OpCheck(key, j.condition())
}

func (j operationJSON) report(result distrikv.Result) object {
	switch {
	case result.Err != nil:
		return errorJSON(result.Err)
	case result.Missing:
		return errorJSON(distrikv.ErrNotFound)
	case j.prefix() != "" && j.Op == "get":
		return listingJSON(result.Entries, result.Version)
	case j.Op == "get" || j.Op == "increment":
		return entryJSON(result.Entry)
	case result.Created:
		return withVersion(object{"status": 201}, result.Version)
	}
	return withVersion(object{"status": 200}, result.Version)
}

func (l batchLine) runBatch() object {
	var ops []distrikv.Op
	for _, operation := range l.Operations {
		ops = append(ops, operation.toOp())
	}
	opts := []distrikv.Option{when(l.Once != "", distrikv.IdempotencyKey(l.Once)), when(l.Session, distrikv.InSession(&session)),
		when(l.Read != "", distrikv.FromReplica())}
	var requests atomic.Int64 // plain ones
	ctx := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { requests.Add(1) }})
	if l.Patience > 0 {
		limited, cancel := context.WithTimeout(ctx, time.Duration(l.Patience)*time.Microsecond)
		defer cancel()
		ctx = limited
	}
	var results []distrikv.Result
	switch {
	case l.Atomic:
		results = runAtomically(ctx, ops, opts)
	case len(ops) == 1 || l.Concurrent:
		results = runEach(ctx, ops, opts)
	default:
		results, _ = client.Batch(ctx, ops, opts...)
	}
	var reports []object
	for i, result := range results {
		reports = append(reports, l.Operations[i].report(result))
	}
	return object{"results": reports, "requests": requests.Load()}
}

func runEach(ctx context.Context, ops []distrikv.Op, opts []distrikv.Option) []distrikv.Result {
	results := make([]distrikv.Result, len(ops))
	var calls sync.WaitGroup
	calls.Add(len(ops))
	for i := range ops {
		go func(i int) {
			defer calls.Done()
			result, err := client.Do(ctx, ops[i], opts...)
			result.Err = err
			results[i] = result
		}(i)
	}
	calls.Wait()
	return results
}

func runAtomically(ctx context.Context, ops []distrikv.Op, opts []distrikv.Option) []distrikv.Result {
	results, err := client.Atomic(ctx, ops, opts...)
	failure := &distrikv.Error{Index: -1}
	errors.As(err, &failure)
	for i := 0; err != nil && i < len(ops); i++ {
		results = append(results, distrikv.Result{Err: distrikv.ErrConflict})
		if failure.Index < 0 || failure.Index == i {
			results[i].Err = err
		}
	}
	return results
}
