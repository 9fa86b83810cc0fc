package main

import (
	"context"
	"errors"

	"distrikv"
)

// A handle is an index into one of these.
var (
	leases []*distrikv.Lease
	locks  []*distrikv.Lock
)

type coordinationLine struct {
	Lease                              *int64
	Alive, Revoke, Held, Told, Release *int
	Lock, Update, Wait                 *arguments
	FencedPut                          *arguments `json:"fenced_put"`
	WaitPrefix                         *arguments `json:"wait_prefix"`
}

type arguments struct {
	prefixJSON
	Handle    int
	Key       []byte           `json:"key_b64"`
	Value     []byte           `json:"value_b64"`
	Version   distrikv.Version `json:"etag"`
	TTLMs     int64            `json:"ttl_ms"`
	TimeoutMs *int64           `json:"timeout_ms"`
}

func (l coordinationLine) coordinate() (object, error) {
	switch {
	case l.Lease != nil:
		lease, err := client.Lease(ctx, milliseconds(*l.Lease))
		if err != nil {
			return nil, err
		}
		leases = append(leases, lease)
		return object{"handle": len(leases) - 1, "id": lease.ID()}, nil
	case l.Alive != nil:
		return object{"alive": leases[*l.Alive].Alive()}, nil
	case l.Revoke != nil:
		return object{}, leases[*l.Revoke].Revoke(ctx)
	case l.Lock != nil:
		return l.Lock.lock()
	case l.Held != nil:
		return object{"held": locks[*l.Held].Err() == nil}, nil
	case l.Told != nil:
		return object{"told": locks[*l.Told].Context().Err() != nil}, nil
	case l.Update != nil:
		lock := locks[l.Update.Handle]
		err := lock.Update(ctx, l.Update.Value)
		return object{"etag": lock.Token()}, err
	case l.Release != nil:
		if err := locks[*l.Release].Unlock(ctx); !errors.Is(err, distrikv.ErrLockLost) {
			return object{"released": true}, err
		}
		return object{"released": false}, nil
	case l.FencedPut != nil:
		a := l.FencedPut
		_, err := client.Atomic(ctx, []distrikv.Op{locks[a.Handle].Check(), distrikv.OpPut(string(a.Key), a.Value)})
		return object{}, err
	case l.Wait != nil:
		return l.Wait.wait()
	}
	return l.WaitPrefix.waitPrefix()
}

func (a *arguments) context() (context.Context, context.CancelFunc) {
	if a.TimeoutMs == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, milliseconds(*a.TimeoutMs))
}

func (a *arguments) lock() (object, error) {
	limited, cancel := a.context()
	defer cancel()
	acquire := client.Lock
	if a.TimeoutMs != nil && *a.TimeoutMs == 0 {
		acquire, limited = client.TryLock, ctx
	}
	lock, err := acquire(limited, string(a.Key), distrikv.LockValue(a.Value), distrikv.TTL(milliseconds(a.TTLMs)))
	if errors.Is(err, context.DeadlineExceeded) {
		err = distrikv.ErrConditionFailed
	}
	if err != nil {
		return nil, err
	}
	locks = append(locks, lock)
	return object{"handle": len(locks) - 1, "etag": lock.Token()}, nil
}

// At its timeout, a wait of the other clients returns the current state.
func (a *arguments) wait() (object, error) {
	limited, cancel := a.context()
	defer cancel()
	entry, err := client.Wait(limited, string(a.Key), a.Version)
	if errors.Is(err, context.DeadlineExceeded) {
		entry, err = client.Get(ctx, string(a.Key))
	}
	return entryJSON(entry), err
}

func (a *arguments) waitPrefix() (object, error) {
	limited, cancel := a.context()
	defer cancel()
	entries, version, err := client.WaitPrefix(limited, a.prefix(), a.Version)
	if !errors.Is(err, context.DeadlineExceeded) {
		return listingJSON(entries, version), err
	}
	results, err := client.Atomic(ctx, []distrikv.Op{distrikv.OpGetPrefix(a.prefix())})
	if err != nil {
		return nil, err
	}
	return listingJSON(results[0].Entries, results[0].Version), nil
}
