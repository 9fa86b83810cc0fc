// What driver.go adds for the part `interface`. The released client cannot compile it.
package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"distrikv"
)

const headStart = 100 * time.Millisecond // for a goroutine to begin its read

type (
	fields     = map[string]any
	recordsKey struct{}
)

var (
	connected  atomic.Pointer[distrikv.Client]
	kept       sync.Map // leases and jobs
	background struct { // the operations that were reported outside a call's context or goroutine
		sync.Mutex
		operations []string
	}
	notJSON = fields{"nan": math.NaN(), "infinity": []float64{math.Inf(1)}, "function": check, "nothing": make(chan int)}
	hooks   = map[string]func(context.Context, distrikv.CallInfo){
		"record": record,
		"throw":  func(context.Context, distrikv.CallInfo) { panic("the hook is broken") },
		"call": func(ctx context.Context, info distrikv.CallInfo) {
			if info.Operation == "put" {
				_, err := connected.Load().Increment(ctx, info.Key+"/seen", 1)
				check(err)
			}
		},
	}
)

func init() { perform = performObserved }

func performObserved(ctx context.Context, c call, _ *distrikv.Client, line fields) (distrikv.Entry, error) {
	records := []fields{}
	value, err := c.runAdded(context.WithValue(ctx, recordsKey{}, &records), connected.Load())
	line["records"] = records
	if err != nil {
		details := &distrikv.Error{Index: -1}
		errors.As(err, &details)
		failure := fields{"kind": strings.ReplaceAll(string(details.Code), "_", ""), "text": textOf(err), "key": details.Key, "index": nil, "dump": dumpOf(err)}
		if errors.Is(err, distrikv.ErrJobHeld) && errors.Is(err, distrikv.ErrConditionFailed) {
			failure["kind"] = "jobheld"
		}
		if details.Index >= 0 {
			failure["index"] = details.Index
		}
		line["failure"] = failure
	}
	return distrikv.Entry{Value: []byte(value)}, err
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return strings.TrimPrefix(err.Error(), "distrikv: ")
}

func dumpOf(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("%v %#v %s", err, err, dumpOf(errors.Unwrap(err)))
}

func record(ctx context.Context, info distrikv.CallInfo) {
	if records, ok := ctx.Value(recordsKey{}).(*[]fields); ok && bytes.Contains(debug.Stack(), []byte("main.performObserved")) {
		*records = append(*records, fields{"operation": info.Operation, "key": info.Key, "duration_ms": info.Duration.Seconds() * 1000,
			"attempts": info.Attempts, "node": info.Node, "error": textOf(info.Err), "retry_cause": info.RetryCause,
			"dump": fmt.Sprintf("%+v %s", info, dumpOf(info.Err))})
		return
	}
	background.Lock()
	defer background.Unlock()
	background.operations = append(background.operations, string(info.Operation))
}

func connect(data string) error {
	var given struct {
		Nodes                    []string
		Hook, Token, Credentials string
		TimeoutMs                time.Duration `json:"timeout_ms"`
		MaxCalls                 int           `json:"max_calls"`
	}
	check(json.Unmarshal([]byte(data), &given))
	client, err := distrikv.New(distrikv.Config{Nodes: given.Nodes, Token: given.Token, Credentials: given.Credentials,
		Timeout: given.TimeoutMs * time.Millisecond, MaxCalls: given.MaxCalls, OnCall: hooks[given.Hook]})
	if err == nil {
		connected.Store(client)
	}
	return err
}

func operationsOf(data string) (ops []distrikv.Op) {
	var given [][]string
	check(json.Unmarshal([]byte(data), &given))
	for _, one := range given {
		if len(one) > 1 && one[1] == "?" {
			ops = append(ops, distrikv.OpGet(one[0]))
		} else if len(one) > 1 {
			ops = append(ops, distrikv.OpPut(one[0], []byte(one[1])))
		} else {
			ops = append(ops, distrikv.OpIncrement(one[0], 1))
		}
	}
	return ops
}

func lower(ctx context.Context, tx *distrikv.Tx, key string) error {
	value, err := tx.Get(ctx, key)
	if err == nil {
		count, _ := strconv.Atoi(string(value))
		tx.Put(key, []byte(strconv.Itoa(count-1)))
	}
	return err
}

func transactCarelessly(ctx context.Context, client *distrikv.Client, stock, order string) error {
	return client.Transact(ctx, func(tx *distrikv.Tx) error {
		tx.Put(order, []byte("1"))
		go func() {
			defer func() { _ = recover() }() // a late Put panics
			_ = lower(ctx, tx, stock)
		}()
		time.Sleep(headStart)
		return nil
	})
}

func jsonOf(value any) string {
	text, err := json.Marshal(value)
	check(err)
	return string(text)
}

func errorOf[T any](_ T, err error) (string, error) { return "", err }

func unlessMissing(value string, err error) (string, error) {
	if errors.Is(err, distrikv.ErrNotFound) {
		return "missing", nil
	}
	return value, err
}

func (c call) runAdded(ctx context.Context, client *distrikv.Client) (string, error) {
	handle, _ := kept.Load(c.Key)
	switch c.Verb {
	case "connect":
		return "", connect(c.Data)
	case "background":
		background.Lock()
		defer background.Unlock()
		return jsonOf(append([]string{}, background.operations...)), nil
	case "delete":
		return errorOf(client.Delete(ctx, c.Key))
	case "touch":
		return errorOf(client.Touch(ctx, c.Key, distrikv.TTL(time.Hour)))
	case "increment_hex":
		key, _ := hex.DecodeString(c.Key)
		return errorOf(client.Increment(ctx, string(key), 1))
	case "batch":
		return errorOf(client.Batch(ctx, operationsOf(c.Data)))
	case "atomic_batch":
		return errorOf(client.Atomic(ctx, operationsOf(c.Data)))
	case "scan":
		scan, count := client.Scan(ctx, c.Key), 0
		for scan.Next() {
			count++
		}
		return strconv.Itoa(count), scan.Err()
	case "count":
		return errorOf(client.Count(ctx, c.Key))
	case "delete_all":
		return errorOf(client.DeleteAll(ctx, c.Key))
	case "lease":
		ttlMs, _ := strconv.Atoi(c.Data)
		lease, err := client.Lease(ctx, time.Duration(ttlMs)*time.Millisecond)
		kept.Store(c.Key, lease)
		return "", err
	case "revoke":
		return "", handle.(*distrikv.Lease).Revoke(ctx)
	case "queue_add":
		return client.Queue(c.Key).Add(ctx, []byte(c.Data))
	case "queue_take":
		job, err := client.Queue(c.Key).Take(ctx)
		if err != nil {
			return "", err
		}
		kept.Store(c.Key, job)
		return job.Receipt, nil
	case "queue_finish":
		return "", handle.(*distrikv.Job).Finish(ctx)
	case "queue_set_aside":
		return "", handle.(*distrikv.Job).SetAside(ctx, "failed")
	case "queue_status":
		return errorOf(client.Queue(c.Key).Status(ctx))
	case "queue_add_once":
		return client.Queue(c.Key).Add(ctx, []byte(c.Data), distrikv.IdempotencyKey(c.Data))
	case "queue_give_back":
		return "", handle.(*distrikv.Job).GiveBackWithError(ctx, time.Hour, c.Data)
	case "queue_errors":
		var texts []string
		err := client.Queue(c.Key).Jobs(ctx, distrikv.JobsDelayed, func(job distrikv.ListedJob) error {
			texts = append(texts, job.Error)
			return nil
		})
		return jsonOf(texts), err
	case "queue_find":
		job, err := client.Queue(c.Key).Find(ctx, c.Data)
		return unlessMissing(jsonOf([]any{job.State, string(job.Value), job.Tries, job.Error}), err)
	case "queue_cancel":
		return unlessMissing("changed", client.Queue(c.Key).Cancel(ctx, c.Data))
	case "queue_start":
		return unlessMissing("changed", client.Queue(c.Key).Start(ctx, c.Data))
	case "cancel_nothing":
		return "", client.Queue(c.Key).Cancel(ctx, "")
	case "revive_nothing":
		return "", client.Queue(c.Key).Revive(ctx, "")
	case "delete_dead_nothing":
		return "", client.Queue(c.Key).Drop(ctx, "")
	case "delete_all_nothing":
		return errorOf(client.DeleteAll(ctx, ""))
	case "get_json":
		value, err := distrikv.GetJSON[any](ctx, client, c.Key)
		return unlessMissing(jsonOf(value), err)
	case "put_json":
		var value any
		check(json.Unmarshal([]byte(c.Data), &value))
		return errorOf(client.PutJSON(ctx, c.Key, value, distrikv.TTL(time.Hour)))
	case "put_not_json":
		return errorOf(client.PutJSON(ctx, c.Key, notJSON[c.Data]))
	case "transact":
		return "", client.Transact(ctx, func(tx *distrikv.Tx) error { return lower(ctx, tx, c.Key) })
	case "transact_carelessly", "transact_carelessly_and_pause":
		return "", transactCarelessly(ctx, client, c.Key, c.Data)
	}
	entry, err := c.run(ctx, client)
	return string(entry.Value), err
}
