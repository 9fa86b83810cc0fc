package distrikv

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

const (
	errorPrefix      = "distrikv: "
	maxShownKeyBytes = 100
)

// A Code is a kind of error, for use with [errors.Is]. A write that fails has had no effect, unless its error is
// ErrUnknownOutcome.
type Code string

// The codes of the HTTP API, and those of the client itself.
const (
	ErrNotFound        Code = "not_found"        // the key does not exist
	ErrConditionFailed Code = "condition_failed" // a condition does not hold, or a sum is out of bounds
	ErrNotACounter     Code = "not_a_counter"    // the value or the sum is not a signed 64-bit integer
	ErrConflict        Code = "aborted"          // a transaction's reads kept changing
	ErrLeaseEnded      Code = "lease_ended"      // the lease has expired or was revoked
	ErrReused          Code = "reused"           // another write has used this idempotency key
	ErrBadRequest      Code = "bad_request"      // the request can never succeed as it is
	ErrTooLarge        Code = "too_large"        // a key, value or batch exceeds a limit
	ErrUnauthenticated Code = "unauthenticated"  // the token is missing, wrong, expired or revoked
	ErrForbidden       Code = "forbidden"        // the user lacks a grant
	ErrOverloaded      Code = "overloaded"       // the cluster was still too busy at the timeout
	ErrUnavailable     Code = "unavailable"      // no node could answer before the timeout
	ErrUnknownOutcome  Code = "unknown_outcome"  // the write may have happened, or may still happen
	ErrDiskFull        Code = "disk_full"        // a disk or a quota is full
	ErrIO              Code = "io_error"         // a node's disk failed
	ErrCorrupt         Code = "corrupt"          // stored data failed its checksum
	ErrInternal        Code = "internal"         // a defect in a node
	ErrLockLost        Code = "lock_lost"        // the lock is no longer held
	ErrJobLost         Code = "job_lost"         // the job's receipt has ended
	ErrJobHeld         Code = "job_held"         // a worker holds the job
	ErrClosed          Code = "closed"           // the client was closed
	ErrInvalidJSON     Code = "invalid_json"     // the value is not JSON, or does not fit the type

	ErrTimeLimitExceeded Code = "time_limit_exceeded" // a job's handler has run for its TimeLimit
	ErrHandlerStuck      Code = "handler_stuck"       // it has not returned 5 seconds later
)

func (c Code) Error() string { return errorPrefix + string(c) }

// An Error has the details of a failure. Get it with [errors.As]. Its text begins with the operation and the key.
// A missing key, a closed client and an ended context may instead give a plain ErrNotFound, ErrClosed or context error.
type Error struct {
	Code    Code
	Message string
	// Key is the call's key, prefix or queue. For a batch it is that of the operation that failed, or else of the first.
	Key string
	// Version is the record's current version after ErrConditionFailed, or zero if the key is missing.
	Version Version
	// Index is the position of the operation that failed a whole batch, or -1.
	Index     int
	operation string // empty outside a call
	cause     error
	isFenced  bool // the check of a lost lock has failed
	isHeld    bool // a worker holds the job
	lostJob   *Job // whose receipt has ended
}

func (e *Error) Error() string {
	text := errorPrefix + e.subject() + e.Message
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	return text
}

func (e *Error) subject() string {
	switch {
	case e.operation == "":
		return ""
	case e.Key == "":
		return e.operation + ": "
	case len(e.Key) > maxShownKeyBytes:
		return e.operation + " " + strconv.Quote(e.Key[:maxShownKeyBytes]+"...") + ": "
	}
	return e.operation + " " + strconv.Quote(e.Key) + ": "
}

func unprefixed(err error) string { return strings.TrimPrefix(err.Error(), errorPrefix) }

// named returns a copy of an *Error, because calls may share one. It returns other errors as they are, so == still works.
func named(err error, operation, key string) error {
	failure, ok := err.(*Error)
	if !ok || failure.operation == operation && failure.Key == key {
		return err
	}
	copied := *failure
	copied.operation, copied.Key = operation, key
	return &copied
}

func namedIfUnknown(err error, operation, key string) error {
	if failure, ok := err.(*Error); ok && failure.operation != "" {
		return err
	}
	return named(err, operation, key)
}

// restated returns a new error for the same operation and key.
func (e *Error) restated(code Code, message string, cause error) *Error {
	err := wrapError(code, message, cause)
	err.operation, err.Key = e.operation, e.Key
	return err
}

// Is reports whether target is the error's code. The failed [Lock.Check] of a lost lock also matches ErrLockLost.
// A job's ended receipt matches both ErrConditionFailed and ErrJobLost, and a held job both ErrConditionFailed and ErrJobHeld.
func (e *Error) Is(target error) bool {
	return target == e.Code || e.isFenced && target == ErrLockLost || e.lostJob != nil && target == ErrJobLost || e.isHeld && target == ErrJobHeld
}

// Unwrap returns the cause, such as a network error or the error of the call's context.
func (e *Error) Unwrap() error { return e.cause }

func newError(code Code, format string, args ...any) *Error {
	return wrapError(code, fmt.Sprintf(format, args...), nil)
}

func wrapError(code Code, message string, cause error) *Error {
	return &Error{Code: code, Message: message, Index: -1, cause: cause}
}

type errorJSON struct {
	Code    Code
	Message string
}

func (j errorJSON) toError(status int, version Version) *Error {
	err := wrapError(j.Code, j.Message, nil)
	switch j.Code {
	case ErrConditionFailed:
		err.Version = version
	case ErrJobHeld, "job_dead":
		err.Code, err.isHeld = ErrConditionFailed, j.Code == ErrJobHeld
	case ErrNotFound, ErrNotACounter, ErrConflict, ErrLeaseEnded, ErrReused, ErrUnavailable, ErrDiskFull, ErrIO, ErrCorrupt, ErrInternal:
	default:
		err.Code = codeOfStatus(status)
	}
	return err
}

func codeOfStatus(status int) Code {
	switch status {
	case http.StatusUnauthorized:
		return ErrUnauthenticated
	case http.StatusForbidden:
		return ErrForbidden
	case http.StatusRequestTimeout:
		return ErrUnavailable
	case http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong:
		return ErrTooLarge
	case http.StatusTooManyRequests:
		return ErrOverloaded
	}
	if status >= 300 && status < 500 {
		return ErrBadRequest
	}
	return ErrUnknownOutcome // a proxy may have forwarded the request, or damaged its reply
}

func isAny(err error, codes ...Code) bool {
	for i := 0; err != nil && i < len(codes); i++ {
		if errors.Is(err, codes[i]) {
			return true
		}
	}
	return false
}

// isTransient reports whether another attempt may succeed.
func isTransient(err error) bool { return isAny(err, ErrUnavailable, ErrOverloaded, ErrUnknownOutcome) }

// isOutcome reports whether an idempotent write cannot have happened in an earlier attempt either.
func isOutcome(err error) bool {
	return isAny(err, ErrNotFound, ErrConditionFailed, ErrNotACounter, ErrLeaseEnded)
}

func leavesDoubt(err error) bool { return isAny(err, ErrUnknownOutcome, ErrInternal) }

// finalError turns the error of the last attempt into that of the call. The result never matches both
// ErrUnknownOutcome and a code that says that a node has refused the write.
func finalError(err error, mayHaveWritten bool) error {
	if err == nil || isOutcome(err) || errors.Is(err, ErrUnknownOutcome) == mayHaveWritten {
		return err
	}
	var last *Error
	switch {
	case !errors.As(err, &last) || last.Code == ErrInternal:
		return wrapError(ErrUnknownOutcome, "the write may have happened", err)
	case mayHaveWritten:
		return last.restated(ErrUnknownOutcome, "the write may have happened; last error: "+last.Message, last.cause)
	}
	return last.restated(ErrUnavailable, last.Message, last.cause)
}

// interrupted returns the error of a call that ends early for a reason, such as its context's error.
// It includes the last failure, if there is one.
func interrupted(reason, failure error) error {
	var last *Error
	if !errors.As(failure, &last) {
		return reason
	}
	if last.cause != nil {
		return last.restated(last.Code, last.Message+": "+last.cause.Error(), reason)
	}
	return last.restated(last.Code, last.Message, reason)
}
