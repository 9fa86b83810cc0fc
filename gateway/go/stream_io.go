package distrikv

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"runtime"
	"time"
)

const streamPath = "/v1/stream"

// run opens the stream, and then reads it. Like any dial it outlives its first call, from which it takes only the values.
func (s *stream) run(values context.Context) {
	ctx, cancel := s.client.dialContext(values)
	conn, input, pause, err := s.open(ctx)
	cancel()
	s.mu.Lock()
	switch {
	case err != nil:
		s.endLocked(err)
	case conn == nil:
		s.state, s.retryAt = streamRefused, time.Now().Add(pause)
	default:
		s.state, s.conn, s.usedAt = streamOpen, conn, time.Now()
	}
	s.returnAllLocked(errResend)
	s.closeIfDrainedLocked()
	s.mu.Unlock()
	if conn != nil {
		go s.write()
		s.end(s.read(&frameReader{input: input}))
	}
}

// open returns no connection and no error if the node must get plain requests, and says for how long.
func (s *stream) open(ctx context.Context) (conn net.Conn, input *bufio.Reader, pause time.Duration, err error) {
	c, topology := s.client, &reply{node: s.node}
	if conn, err = s.node.dials[callPool].run(ctx, nil, func() (net.Conn, error) { return c.connect(ctx, s.node, s.node.address, topology) }); err != nil {
		return nil, nil, 0, asDialError(err)
	}
	if topology.Response == nil { // with TLS. A proxy may drop this request, which plain ones do not need
		if during(ctx, conn, func() error { return askForTopology(conn, s.token, topology) }) != nil {
			rawOf(conn).Close()
			return nil, nil, avoidTime, nil
		}
		if c.shards.learn(topology.content); topology.Close {
			rawOf(conn).Close()
			return nil, nil, idleTimeout, nil
		}
	}
	if !offersStream(topology.content) {
		s.node.leaveSpare(conn)
		return nil, nil, avoidTime, nil // the node may be upgraded
	}
	var refusal *http.Response
	source := &streamSource{s, io.LimitReader(conn, maxReplyBytes)}
	input = bufio.NewReaderSize(source, socketBufferBytes)
	if during(ctx, conn, func() (err error) { refusal, err = s.upgrade(conn, input); return err }) != nil || refusal != nil {
		rawOf(conn).Close()
		return nil, nil, pauseAfter(refusal), nil
	}
	source.conn = conn
	return conn, input, 0, nil
}

// pauseAfter takes the answer that has refused the stream, or nil if there was none.
func pauseAfter(refusal *http.Response) time.Duration {
	if refusal == nil || refusal.StatusCode >= http.StatusBadRequest && codeOfStatus(refusal.StatusCode) != ErrBadRequest {
		return avoidTime // it may pass
	}
	return idleTimeout
}

// upgrade returns the response unless it is a valid acceptance.
func (s *stream) upgrade(conn net.Conn, input *bufio.Reader) (*http.Response, error) {
	out := (&request{method: http.MethodGet, path: streamPath}).toHTTP(s.node, s.token, 0)
	isAccepted, err := askForUpgrade(&out)
	askedAt := time.Now()
	if err == nil {
		err = out.Write(conn)
	}
	if err != nil {
		return nil, err
	}
	response, err := readResponse(input, &out)
	if err != nil || !isAccepted(response) {
		return response, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clockZero, s.roundTrip = time.Now(), time.Since(askedAt)
	return nil, nil
}

// A streamSource notes each sign of life, even within a long message.
type streamSource struct {
	stream *stream
	conn   io.Reader
}

func (r *streamSource) Read(buffer []byte) (int, error) {
	n, err := r.conn.Read(buffer)
	if n > 0 {
		r.stream.received.Add(int64(n))
		r.stream.heardAt.Store(int64(time.Since(r.stream.createdAt)))
	}
	return n, err
}

// read returns why the stream has ended.
func (s *stream) read(frames *frameReader) error {
	for {
		opcode, payload, err := frames.next()
		switch {
		case err != nil:
			return err
		case opcode == opClose && isOrderlyClose(payload): // a call without a reply has not run
			return errResend
		case opcode == opClose:
			return errStreamEnded
		case opcode != opBinary:
			s.onPingOrPong(opcode, payload)
		case !s.onMessage(&unpacker{rest: payload}):
			return errBadMessage
		}
	}
}

func (s *stream) onPingOrPong(opcode byte, payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if opcode == opPing {
		s.outbox.pong = append([]byte{}, payload...)
		s.wakeWriter()
	} else if position := positionOfPong(payload); position <= s.taken {
		s.confirmed = larger(s.confirmed, position)
		s.progress.Broadcast()
	}
}

// onMessage leaves the decoding of each reply to its caller. It returns false if the message is malformed.
func (s *stream) onMessage(u *unpacker) bool {
	clock, topologyVersion := u.messageHead()
	if u.failed {
		return false
	}
	s.client.noteTopologyVersion(topologyVersion)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clockZero, s.lastReplies = s.lastHeard().Add(-clock), 0
	for ; len(u.rest) > 0; s.lastReplies++ {
		id, content := u.nextReply()
		if a := s.attempts[id]; a != nil && !u.failed {
			a.buffer = append(a.buffer[:0], content...)
			a.content, s.confirmed = a.buffer, larger(s.confirmed, a.position)
			s.finishLocked(a, true, nil)
		}
	}
	return !u.failed
}

// write sends the outbox whenever it has something. What arrives during one write shares the next.
func (s *stream) write() {
	frames, closed, idle := newFrameWriter(), s.client.lifetime.Done(), time.NewTimer(idleTimeout)
	defer idle.Stop()
	for box := (outbox{}); ; {
		select {
		case <-s.wake:
		case <-closed:
			closed = nil
			s.retire()
		case <-idle.C:
			idle.Reset(s.retireIfIdle())
		}
		var isLast bool
		box, isLast = s.takeOutbox(box)
		if box.addTo(frames); isLast {
			frames.addClose()
		}
		err := frames.flush(s.conn)
		if isLast {
			s.end(errStreamEnded)
			return
		} else if err != nil { // the reader ends it, because a close frame may still say that nothing has run
			s.retire()
			_ = s.conn.SetReadDeadline(time.Now().Add(minWithdrawalTime))
			return
		}
		s.mu.Lock()
		s.written = s.taken
		s.progress.Broadcast()
		s.mu.Unlock()
	}
}

// retireIfIdle returns the time until the next check.
func (s *stream) retireIfIdle() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := idleTimeout - time.Since(s.usedAt); left > 0 {
		return left
	}
	s.retireLocked()
	return idleTimeout
}

// takeOutbox swaps it for one that has been sent.
func (s *stream) takeOutbox(sent outbox) (box outbox, isLast bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastReplies > 1 || len(s.attempts) > 1 { // other callers may be about to add their calls
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
	}
	box, s.outbox, s.taken = s.outbox, outbox{calls: sent.calls[:0], cuts: sent.cuts[:0]}, s.queued
	return box, s.state == streamEnded || s.isDrainedLocked()
}

func (o *outbox) addTo(frames *frameWriter) {
	start := 0
	for _, cut := range o.cuts {
		frames.add(opBinary, o.calls[start:cut])
		start = cut
	}
	if len(o.calls) > 0 {
		frames.add(opBinary, o.calls[start:])
	}
	if o.ping != nil {
		frames.add(opPing, o.ping)
	}
	if o.pong != nil {
		frames.add(opPong, o.pong)
	}
}
