package distrikv

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"unicode/utf8"
)

// GetJSON is like [Client.Get], but decodes the value with encoding/json, whatever its content type is. It returns
// ErrInvalidJSON if that fails. A stored null gives the zero T without an error.
func GetJSON[T any](ctx context.Context, client *Client, key string, opts ...Option) (T, error) {
	ctx, s := client.begin(ctx, getOp.name, key)
	op := Op{typ: getOp, key: key}.with(opts, readKinds)
	entry, err := existing(client.do(ctx, op, op.options))
	var value, zero T
	if err == nil {
		err = decodeJSON(entry.Value, &value)
	}
	if err != nil {
		return zero, s.end(err)
	}
	return value, s.end(nil)
}

// decodeJSON drops the decoder's error, which may quote the value.
func decodeJSON(data []byte, target any) error {
	isText := utf8.Valid(data)
	switch {
	case isText && json.Unmarshal(data, target) == nil:
		return nil
	case isText && json.Valid(data):
		return newError(ErrInvalidJSON, "the JSON value does not fit the type %v", reflect.TypeOf(target).Elem())
	}
	return newError(ErrInvalidJSON, "the value is not valid JSON")
}

// PutJSON is like [Client.Put], but encodes the value with encoding/json. The content type is "application/json", unless
// [ContentType] gives another. It returns ErrBadRequest for a value that JSON cannot hold, such as NaN or a function.
func (c *Client) PutJSON(ctx context.Context, key string, value any, opts ...Option) (Version, error) {
	data, err := json.Marshal(value)
	op := putOf(key, data, opts)
	if err != nil {
		op.err = wrapError(ErrBadRequest, "the value cannot be encoded as JSON", withoutValue(err))
	} else if !op.options.has(kindContentType) {
		typed := *op.options
		typed.contentType, op.options = "application/json", &typed
	}
	result, err := c.call(ctx, op, op.options)
	return result.Version, err
}

// withoutValue keeps an encoder's error only if it names no more than a type, NaN or an infinity.
func withoutValue(err error) error {
	var ofType *json.UnsupportedTypeError
	var ofValue *json.UnsupportedValueError
	switch {
	case errors.As(err, &ofType):
		return ofType
	case errors.As(err, &ofValue):
		return errors.New(ofValue.Error())
	}
	return nil
}
