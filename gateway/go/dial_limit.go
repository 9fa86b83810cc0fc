package distrikv

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxDials = 16
	// A slower dial no longer counts. Behind a TCP balancer, one frozen node would otherwise end up with all of them.
	slowDial = time.Second
	// After a refusal, dials fail with its error for this long.
	redialPause = 100 * time.Millisecond
)

var errNotDialed = errors.New("earlier connections to the node are still being opened")

// A dialLimit bounds the dials of one pool to one node, including their handshakes.
type dialLimit struct {
	running chan struct{}
	refusal atomic.Pointer[refusedDial]
}

type refusedDial struct {
	at  time.Time
	err error
}

// run calls connect when it may, unless the context ends or the connection becomes unwanted first.
func (l *dialLimit) run(ctx context.Context, unwanted <-chan struct{}, connect func() (net.Conn, error)) (net.Conn, error) {
	select {
	case l.running <- struct{}{}:
	case <-unwanted:
		return nil, errNotDialed
	case <-ctx.Done():
		return nil, errNotDialed
	}
	var once sync.Once
	leave := func() { once.Do(func() { <-l.running }) }
	defer leave()
	defer time.AfterFunc(slowDial, leave).Stop()
	if last := l.refusal.Load(); last != nil && time.Since(last.at) < slowDial {
		// Only one dial follows each pause. A refusal takes a round trip, in which all the others would start too.
		if time.Since(last.at) < redialPause || !l.refusal.CompareAndSwap(last, &refusedDial{time.Now(), last.err}) {
			return nil, last.err
		}
	}
	conn, err := connect()
	if err == nil {
		l.refusal.Store(nil)
	} else if ctx.Err() == nil {
		l.refusal.Store(&refusedDial{time.Now(), err})
	}
	return conn, err
}
