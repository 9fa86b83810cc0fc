package distrikv

import (
	"bufio"
	"context"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A fakeStream is the node's end of one.
type fakeStream struct {
	net.Conn
	input  *bufio.Reader
	number int // from 1
	token  string
	calls  unpacker
}

// newStreamNode runs serve for each stream. Plain requests succeed.
func newStreamNode(t *testing.T, config Config, serve func(*fakeStream)) *Client {
	t.Parallel()
	var streams atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case topologyPath, healthPath:
			fmt.Fprint(w, `{"stream":true}`)
		case streamPath:
			conn, buffers, _ := w.(http.Hijacker).Hijack()
			defer conn.Close()
			proof := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + acceptSuffix))
			fmt.Fprintf(conn, "HTTP/1.1 101 \r\nSec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(proof[:]))
			serve(&fakeStream{Conn: conn, input: buffers.Reader, number: int(streams.Add(1)), token: r.Header.Get("Authorization")})
		default:
			w.Header().Set("ETag", `"9-9"`)
		}
	}))
	t.Cleanup(node.Close)
	if config.Nodes = []string{fmt.Sprint("http://localhost:", node.Listener.Addr().(*net.TCPAddr).Port)}; config.Timeout == 0 {
		config.Timeout = maxTimeout
	}
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func (f *fakeStream) frame() (opcode byte, payload []byte, err error) {
	head := make([]byte, 8)
	if _, err = io.ReadFull(f.input, head[:2]); err != nil {
		return 0, nil, err
	}
	opcode, size := head[0]&^finalBit, uint64(head[1]&^maskBit)
	if extra := map[uint64]int{twoByteLength: 2, longLength: 8}[size]; extra > 0 {
		head[0], head[1] = 0, 0
		_, _ = io.ReadFull(f.input, head[8-extra:])
		size = binary.BigEndian.Uint64(head)
	}
	payload = make([]byte, 4+size)
	_, err = io.ReadFull(f.input, payload)
	for i := range payload[4:] {
		payload[4+i] ^= payload[i%4]
	}
	if size > maxMessageBytes {
		err = errBadFrame
	}
	return opcode, payload[4:], err
}

// next returns the ID of a call or cancel, or zero at the end. It answers pings.
func (f *fakeStream) next() (id uint64, isCancel bool) {
	for len(f.calls.rest) == 0 {
		opcode, payload, err := f.frame()
		if err != nil || opcode == opClose {
			return 0, false
		} else if opcode == opPing {
			f.send(opPong, payload)
		} else if opcode == opBinary {
			f.calls.rest = payload
		}
	}
	if f.calls.array() == 1 {
		return f.calls.uint(), true
	}
	f.calls.skip(2)
	id, _ = f.calls.nextReply() // a request begins likewise
	return id, false
}

func (f *fakeStream) send(opcode byte, payload []byte) {
	_, _ = f.Write(append([]byte{finalBit | opcode, byte(len(payload))}, payload...))
}

func replyTo(id, kind uint64) packer {
	return packer{}.array(2).uint(0).uint(0).array(4).uint(protocolVersion).uint(kind).uint(id)
}

// serve answers each put with the stream's number as the epoch.
func (f *fakeStream) serve() {
	for id, isCancel := f.next(); id != 0; id, isCancel = f.next() {
		if !isCancel {
			f.succeed(id)
		}
	}
}

func (f *fakeStream) succeed(id uint64) {
	f.send(opBinary, replyTo(id, operationsType).array(1).array(5).uint(wireOK).uint(uint64(f.number)).uint(1).bool(false).bin(""))
}

func (f *fakeStream) refuseNext(code uint64) {
	id, _ := f.next()
	f.send(opBinary, replyTo(id, errorType).array(2).uint(code).str("refused"))
}

// putsOn checks the stream that serves a put. A plain request counts as 9.
func putsOn(t *testing.T, c *Client, want uint64) {
	t.Helper()
	if version, err := c.Put(context.Background(), "k", nil); version.Epoch != want {
		t.Fatalf("got %v and %v, want the epoch %d", version, err, want)
	}
}

func TestAWriteThatHasNotRunIsResentEvenWithoutAnIdempotencyKey(t *testing.T) {
	c := newStreamNode(t, Config{AtMostOnce: true}, func(f *fakeStream) {
		if f.number == 1 {
			f.refuseNext(wireRepeat)
			id, _ := f.next()
			f.succeed(id)
			f.next()
			f.send(opClose, []byte("\x03\xe9"+allAnswered))
			return
		}
		id, _ := f.next()
		f.succeed(id)
		f.refuseNext(wireTooLarge)
		for i := 0; i <= maxRestarts; i++ {
			f.refuseNext(wireRepeat)
		}
		f.serve()
	})
	for _, want := range []uint64{1, 2, 9, 9, 2} {
		putsOn(t, c, want)
	}
}

func TestAnyOtherEndLeavesAWriteInDoubt(t *testing.T) {
	ends := []string{"", "\x88\x02\x03\xe8", "\x88\x02\x03\xe9", "\x88\x02\x03\xea", "\x82\x01\xc1", "\x81\x00"}
	c := newStreamNode(t, Config{AtMostOnce: true}, func(f *fakeStream) {
		f.next()
		fmt.Fprint(f, ends[f.number-1])
	})
	for _, end := range ends {
		if _, err := c.Put(context.Background(), "k", nil); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("%x: got %v", end, err)
		}
	}
}

func TestANewOrRefusedTokenEndsTheStream(t *testing.T) {
	c := newStreamNode(t, Config{Token: "old"}, func(f *fakeStream) {
		if f.number == 2 && f.token == "Bearer new" {
			f.refuseNext(18)
		}
		f.serve()
	})
	putsOn(t, c, 1)
	_ = c.SetToken("old")
	putsOn(t, c, 1)
	_ = c.SetToken("new")
	if _, err := c.Put(context.Background(), "k", nil); !errors.Is(err, ErrUnauthenticated) {
		t.Fatal("got", err)
	}
	putsOn(t, c, 3)
}

// As behind a load balancer, whose other nodes answer the probes.
func TestARetryAfterSilenceHasANewStream(t *testing.T) {
	ended := make(chan error, 1)
	c := newStreamNode(t, Config{Timeout: 8 * time.Second}, func(f *fakeStream) {
		if f.number > 1 {
			f.serve()
			return
		}
		_, err := io.Copy(io.Discard, f.input)
		ended <- err
	})
	putsOn(t, c, 2)
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal("the silent stream has ended with", err)
	}
}

func TestACancelledWriteIsCancelledAtTheNode(t *testing.T) {
	cancelled, cancel := context.WithCancel(context.Background())
	isWithdrawn := make(chan bool, 1)
	c := newStreamNode(t, Config{}, func(f *fakeStream) {
		put, _ := f.next()
		cancel()
		id, isCancel := f.next()
		isWithdrawn <- id == put && isCancel || id == 0 // a busy machine resets it
	})
	if _, err := c.Put(cancelled, "k", nil); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrUnknownOutcome) || !<-isWithdrawn {
		t.Fatal("got", err)
	}
}

func TestACancelBehindABacklogResetsTheStream(t *testing.T) {
	cancelled, cancel := context.WithCancel(context.Background())
	hasReturned, ended := make(chan struct{}), make(chan error, 1)
	c := newStreamNode(t, Config{}, func(f *fakeStream) {
		id, _ := f.next()
		f.succeed(id)
		if _, _ = io.CopyN(io.Discard, f.input, 2*safeBacklogBytes); f.number == 1 {
			cancel()
			<-hasReturned
			_, err := io.Copy(io.Discard, f.input)
			ended <- err
		}
	})
	putsOn(t, c, 1)
	var others sync.WaitGroup
	for i := 0; i < 20; i++ {
		others.Add(1)
		go func() { defer others.Done(); _, _ = c.Put(cancelled, "k", make([]byte, 8000)) }()
	}
	others.Wait()
	close(hasReturned)
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal("the stream has ended with", err)
	}
}

func TestACancelOnADistantLinkFailsNoOtherWrite(t *testing.T) {
	cancelled, cancel := context.WithCancel(context.Background())
	const others = 5
	isHeld := make(chan struct{})
	c := newStreamNode(t, Config{AtMostOnce: true}, func(f *fakeStream) {
		id, _ := f.next()
		f.succeed(id)
		var held []uint64
		for len(held) <= others {
			id, _ = f.next()
			if held = append(held, id); len(held) == others {
				close(isHeld)
			}
		}
		cancel()
		time.Sleep(minWithdrawalTime + lateProbe)
		for _, id := range held {
			f.succeed(id)
		}
		f.serve()
	})
	putsOn(t, c, 1)
	s := c.nodes.all[0].stream.Load()
	s.mu.Lock()
	s.roundTrip = time.Second
	s.mu.Unlock()
	results := make(chan error, others)
	for i := 0; i < others; i++ {
		go func() { _, err := c.Put(context.Background(), "other", make([]byte, 8000)); results <- err }()
	}
	<-isHeld
	_, _ = c.Put(cancelled, "k", nil)
	for i := 0; i < others; i++ {
		if err := <-results; err != nil {
			t.Error("got", err)
		}
	}
}

func TestASilentStreamWithACancelledWriteIsResetDespiteOtherCalls(t *testing.T) {
	cancelled, cancel := context.WithCancel(context.Background())
	isHeld, ended := make(chan struct{}), make(chan error, 1)
	c := newStreamNode(t, Config{}, func(f *fakeStream) {
		if f.number > 1 {
			f.serve()
			return
		}
		f.next()
		close(isHeld)
		f.next()
		time.Sleep(lateProbe)
		cancel()
		_ = f.SetReadDeadline(time.Now().Add(maxTimeout / attemptsPerTimeout / 2))
		_, err := io.Copy(io.Discard, f.input)
		ended <- err
	})
	go c.Put(context.Background(), "held", nil)
	<-isHeld
	_, _ = c.Put(cancelled, "k", nil)
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal("the stream has ended with", err)
	}
}

func TestAnUnansweredCallDelaysNoOtherAndPingsAreAnswered(t *testing.T) {
	isHeld := make(chan string, 1)
	c := newStreamNode(t, Config{}, func(f *fakeStream) {
		f.next()
		f.send(opPing, []byte("hello"))
		opcode, payload, _ := f.frame()
		isHeld <- fmt.Sprint(opcode, string(payload))
		f.serve()
	})
	go c.Put(context.Background(), "held", nil)
	if pong := <-isHeld; pong != fmt.Sprint(opPong, "hello") {
		t.Fatal("got", pong)
	}
	putsOn(t, c, 1)
}

func TestAShortDeadlineDoesNotWaitForTheStreamToOpen(t *testing.T) {
	c := newStreamNode(t, Config{}, (*fakeStream).serve)
	short, cancel := context.WithTimeout(context.Background(), earlyAttempt)
	defer cancel()
	if version, _ := c.Put(short, "k", nil); version.Epoch == 1 {
		t.Fatal("the put has waited for the stream")
	}
}

func TestAnIdleStreamCloses(t *testing.T) {
	closed := make(chan struct{}, 2)
	c := newStreamNode(t, Config{}, func(f *fakeStream) { f.serve(); closed <- struct{}{} })
	putsOn(t, c, 1)
	s := c.nodes.all[0].stream.Load()
	s.retireIfIdle()
	putsOn(t, c, 1)
	s.mu.Lock()
	s.usedAt = s.usedAt.Add(-idleTimeout)
	s.mu.Unlock()
	s.retireIfIdle()
	<-closed
	putsOn(t, c, 2)
}
