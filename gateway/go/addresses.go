package distrikv

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

var errSkipped = errors.New("the address has not answered")

// silentAddresses are those of a host name that new connections avoid. A frozen node's kernel still accepts them,
// so a dialer alone would never reach the name's next address.
type silentAddresses struct {
	mu    sync.Mutex // guards since
	since map[string]time.Time
}

// newSilentAddresses returns nil for a numeric host, which has no other address. The methods accept that.
func newSilentAddresses(host string) *silentAddresses {
	if net.ParseIP(host) != nil {
		return nil
	}
	return &silentAddresses{since: map[string]time.Time{}}
}

func (s *silentAddresses) add(conn net.Conn) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for address, since := range s.since {
		if time.Since(since) > avoidTime {
			delete(s.since, address)
		}
	}
	s.since[conn.RemoteAddr().String()] = time.Now()
}

func (s *silentAddresses) remove(address string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.since, address)
}

// dial tries the silent addresses last, and of those first the one that has been left alone for longest.
func (s *silentAddresses) dial(ctx context.Context, hostAndPort string) (net.Conn, error) {
	if s == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", hostAndPort)
	}
	for {
		conn, oldest, err := s.dialOthers(ctx, hostAndPort)
		if err == nil || oldest == "" || ctx.Err() != nil {
			return conn, err
		}
		s.remove(oldest)
	}
}

// dialOthers also returns the oldest address that it has skipped. That one may be healthy, so the others get little time.
func (s *silentAddresses) dialOthers(ctx context.Context, hostAndPort string) (net.Conn, string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.AfterFunc(Forever, cancel)
	defer limit.Stop()
	var oldest, tried string // the mutex guards them
	dialer := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		since := s.since[address]
		if time.Since(since) > avoidTime {
			if ctx.Err() == nil {
				tried = address
			}
			return nil
		}
		if oldest == "" {
			limit.Reset(earlyAttempt)
		}
		if oldest == "" || since.Before(s.since[oldest]) {
			oldest = address
		}
		return errSkipped
	}}
	conn, err := dialer.DialContext(ctx, "tcp", hostAndPort)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && tried != "" && oldest != "" && ctx.Err() != nil { // unreachable, so it ranks behind those that are only silent
		s.since[tried] = time.Now().Add(avoidTime)
	}
	return conn, oldest, err
}
