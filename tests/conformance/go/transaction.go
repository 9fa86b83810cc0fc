package main

import (
	"encoding/json"

	"distrikv"
)

type transactionLine struct {
	Transact   *int64
	Return     *bool
	GetMany    [][]byte `json:"get_many"`
	ScanPrefix []byte   `json:"scan_prefix"`
	Put        [][]byte
	Remove     []byte
	Add        string
}

func (l transactionLine) transact(tx *distrikv.Tx) (object, error) {
	switch {
	case l.Transact != nil:
		return object{}, client.Transact(ctx, runFunction, distrikv.RetryFor(milliseconds(*l.Transact)))
	case l.GetMany != nil:
		return getMany(tx, l.GetMany)
	case l.ScanPrefix != nil:
		pairs, err := tx.Scan(ctx, string(l.ScanPrefix))
		records := [][2][]byte{}
		for _, pair := range pairs {
			records = append(records, [2][]byte{[]byte(pair.Key), pair.Value})
		}
		return object{"records": records}, err
	case l.Put != nil:
		tx.Put(string(l.Put[0]), l.Put[1])
	case l.Remove != nil:
		tx.Delete(string(l.Remove))
	default:
		var batch batchLine
		check(json.Unmarshal([]byte(l.Add), &batch))
		for _, operation := range batch.Operations {
			tx.Add(operation.toOp())
		}
	}
	return object{}, nil
}

func runFunction(tx *distrikv.Tx) error {
	check(output.Encode(object{"run": true}))
	if !serve(tx) {
		return &distrikv.Error{Code: distrikv.ErrInternal, Message: "the function failed"}
	}
	return nil
}

func getMany(tx *distrikv.Tx, asked [][]byte) (object, error) {
	keys, values := make([]string, len(asked)), make([][]byte, len(asked))
	for i, key := range asked {
		keys[i] = string(key)
	}
	found, err := tx.GetMany(ctx, keys)
	for i, key := range keys {
		values[i] = found[key]
	}
	return object{"values": values}, err
}
