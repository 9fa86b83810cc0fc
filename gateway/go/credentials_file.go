package distrikv

import (
	"context"
	"crypto/x509"
	"errors"
	"path/filepath"
	"sync"
	"time"
)

// A credentialsFile is read again after each refusal, so that the client follows rotations of its token and the CA.
type credentialsFile struct {
	path  string
	nodes *nodeSet // it has the token

	mu      sync.Mutex // guards the rest
	roots   *x509.CertPool
	problem error // of the last read
}

// A refusedCertificate is one that the CA of the credentials file does not accept.
type refusedCertificate struct{ error }

func (r refusedCertificate) Unwrap() error { return r.error }

func openCredentials(path string, nodes *nodeSet) (*credentialsFile, error) {
	if absolute, err := filepath.Abs(path); err == nil { // the program may change its working directory
		path = absolute
	}
	f := &credentialsFile{path: path, nodes: nodes}
	return f, f.reload()
}

// reload keeps the old credentials if the file is unreadable, because somebody may be replacing it.
func (f *credentialsFile) reload() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	read, err := readCredentials(f.path)
	if err == nil {
		err = f.nodes.setLogin(login{token: read.token, isFromFile: true, allowsOpen: read.allowsOpen})
	}
	if err != nil {
		f.problem = newError(ErrUnauthenticated, "credentials: %s: %s", printablePath(f.path), unprefixed(err))
	} else {
		f.roots, f.problem = read.roots, nil
	}
	return f.problem
}

func (f *credentialsFile) currentRoots() *x509.CertPool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.roots
}

// onFailedHandshake returns the error for the dial. A probe's dial must reload too, or its node would stay silent.
func (f *credentialsFile) onFailedHandshake(err error) error {
	if !errors.As(err, new(x509.UnknownAuthorityError)) && !errors.As(err, new(x509.CertificateInvalidError)) &&
		!errors.As(err, new(x509.HostnameError)) {
		return err
	}
	_ = f.reload() // explain reports it
	return refusedCertificate{err}
}

// explain takes the refusal that ends a call.
func (f *credentialsFile) explain(refusal error, n *node) error {
	err := newError(ErrUnauthenticated, "%v refused the token in %s: it is wrong, expired or revoked", n.url, f.path)
	var certificate refusedCertificate
	if errors.As(refusal, &certificate) {
		err = wrapError(ErrUnauthenticated, "cannot verify the certificate of "+n.name+" with "+f.path, certificate.error)
	} else if f.nodes.tokenFor(n) == "" {
		err = newError(ErrUnauthenticated, "%v requires a token, which needs an https URL", n.url)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.problem != nil {
		err.Message += " (" + unprefixed(f.problem) + ")"
	}
	return err
}

// chooseToken returns the file's present token, unless an earlier attempt may have written. Idempotency keys belong to a
// user, and a new token may be another's.
func (c *call) chooseToken(present string) string {
	if mayHaveWritten := c.effect != harmless && (c.inDoubt || len(c.open) > 0); !mayHaveWritten || c.lastToken == "" {
		c.lastToken = present
	}
	return c.lastToken
}

// retryLogin repeats a refused call for a while: the file may be replaced a moment after its token, and a node may not
// know a new user yet. It returns the last of the calls, which has the doubts of all.
func (c *Client) retryLogin(ctx context.Context, one *call, refusal error, read func(*reply) error) (*call, error) {
	err, until := refusal, time.Now().Add(smaller(refusalGrace, one.timeout))
	for pause := time.Duration(0); isAny(err, ErrUnauthenticated); pause = retryPause {
		if !time.Now().Before(until) || one.inDoubt && one.effect == unrepeatable {
			return one, c.credentials.explain(err, one.lastNode)
		}
		if !sleep(ctx, smaller(pause, time.Until(until))) {
			return one, interrupted(ctx.Err(), c.credentials.explain(err, one.lastNode))
		}
		_ = c.credentials.reload() // explain reports it
		next := c.newCall(&one.request)
		next.inDoubt, next.lastNode, next.lastToken = one.inDoubt, one.lastNode, one.lastToken
		one, err = next, next.runInTurn(ctx, read, next.bytes())
	}
	return one, err
}
