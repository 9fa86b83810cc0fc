package distrikv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// maxReplyBytes is well above a node's largest reply or event, which is 17 MiB of values in JSON.
const maxReplyBytes = 128 << 20

var errSilence = errors.New("the node fell silent")

// A reply is a node's answer to one attempt.
type reply struct {
	*http.Response // nil on a stream
	stream         *stream
	decoded        streamReply
	content        []byte // nil until the body is read
	isPartial      bool   // an operation of its batch has no result that nodes store
	node           *node
	sentAt         time.Time
	cancel         context.CancelFunc
}

func (r *reply) status() int {
	if r.stream != nil {
		return r.decoded.status
	}
	return r.StatusCode
}

func (r *reply) close() {
	if r.stream == nil {
		r.cancel()
	}
	if r.Response != nil {
		r.Body.Close()
	}
}

func (r *reply) readContent(body io.Reader) (err error) {
	if r.ContentLength >= 0 && r.ContentLength <= maxReplyBytes {
		r.content = make([]byte, r.ContentLength)
		_, err = io.ReadFull(body, r.content)
	} else {
		r.content, err = io.ReadAll(http.MaxBytesReader(nil, io.NopCloser(body), maxReplyBytes))
	}
	return err
}

// header takes a name in its canonical form.
func (r *reply) header(name string) string {
	if values := r.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// expect returns the reply's error, unless it has one of the statuses.
func (r *reply) expect(statuses ...int) error {
	for _, status := range statuses {
		if r.StatusCode == status {
			return nil
		}
	}
	return r.failure()
}

// failure returns the error of a reply that the caller did not expect.
func (r *reply) failure() error {
	reported := r.reportedError()
	if reported.Code == "" {
		reported.Message = fmt.Sprintf("unexpected reply from %v: HTTP status %d", r.node.url, r.StatusCode)
	}
	var version Version
	if reported.Code == ErrConditionFailed {
		version, _ = ParseVersion(r.header("Etag")) // a missing key has none
	}
	return reported.toError(r.StatusCode, version)
}

// reportedError is zero unless the reply is a node's error.
func (r *reply) reportedError() errorJSON {
	var body struct{ Error errorJSON }
	if r.StatusCode < 300 || json.Unmarshal(r.content, &body) != nil {
		return errorJSON{}
	}
	return body.Error
}

// A patientReader reads a reply's body, and ends the request if one read takes too long. Time between reads does not count.
type patientReader struct {
	reply    *reply
	patience time.Duration
}

func (p *patientReader) Read(buffer []byte) (int, error) {
	timer := time.AfterFunc(p.patience, p.reply.cancel)
	n, err := p.reply.Body.Read(buffer)
	if !timer.Stop() && err != nil {
		err = errSilence
	}
	return n, err
}
