package distrikv

import (
	"bufio"
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	missedHeartbeats = 3
	// Unless the response announces it. A proxy may drop that header.
	defaultHeartbeatInterval = 10 * time.Second
)

// An eventStream reads the server-sent events of one connection.
type eventStream struct {
	reply *reply
	lines *bufio.Scanner
}

// A message is an event, or a heartbeat if it has no name.
type message struct{ name, data, id, unreachable string }

func newEventStream(r *reply) (*eventStream, error) {
	if r.StatusCode != http.StatusOK || !strings.HasPrefix(r.header("Content-Type"), "text/event-stream") {
		return nil, r.failure()
	}
	interval := defaultHeartbeatInterval
	if ms, err := strconv.Atoi(r.header("X-Heartbeat-Ms")); err == nil && ms > 0 {
		interval = time.Duration(ms) * time.Millisecond
	}
	lines := bufio.NewScanner(&patientReader{r, missedHeartbeats * interval})
	lines.Buffer(nil, maxReplyBytes)
	lines.Split(splitLongLines())
	return &eventStream{r, lines}, nil
}

// splitLongLines is bufio.ScanLines, but does not search a line from its start again after each read.
func splitLongLines() bufio.SplitFunc {
	searched := 0
	return func(data []byte, _ bool) (int, []byte, error) {
		if bytes.IndexByte(data[searched:], '\n') < 0 {
			searched = len(data)
			return 0, nil, nil
		}
		searched = 0
		return bufio.ScanLines(data, false)
	}
}

// next returns only complete messages.
func (s *eventStream) next() (m message, err error) {
	for s.lines.Scan() {
		line := s.lines.Text()
		if line == "" {
			return m, nil
		}
		switch field, value, _ := strings.Cut(line, ": "); field {
		case "event":
			m.name = value
		case "data":
			m.data = value
		case "id":
			m.id = value
		case "unreachable":
			m.unreachable = value
		}
	}
	return message{}, wrapError(ErrUnavailable, "the watch has lost its connection to "+s.reply.node.url.String(), s.lines.Err())
}
