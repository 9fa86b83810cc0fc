// The Go client behind the lines of driver.mjs. Usage: driver TIMEOUT stream|no-stream
//
// It rereads DISTRIKV_CREDENTIALS for each connection, because the chaos test rotates the CA.
// DRIVER_TOKEN replaces that file's token.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"os"
	"time"

	"distrikv"
)

type object = map[string]any

// A line has one verb, and the nodes' HTTP endpoints.
type line struct {
	Nodes []string
	batchLine
	transactionLine
	coordinationLine
	Scan      *rangeJSON
	RemoveAll *rangeJSON `json:"remove_all"`
	NextEvent *string    `json:"next_event"`
}

var (
	ctx             = context.Background()
	credentialsFile = os.Getenv("DISTRIKV_CREDENTIALS")
	input           = json.NewDecoder(os.Stdin)
	output          = json.NewEncoder(os.Stdout)
	client          *distrikv.Client
)

func main() { serve(nil) }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func credentials() (file struct{ CA, Token string }) {
	check(json.Unmarshal(must(os.ReadFile(credentialsFile)), &file))
	if token := os.Getenv("DRIVER_TOKEN"); token != "" {
		file.Token = token
	}
	return file
}

// verify replaces the usual check, whose CAs are fixed. With a Transport of its own, the client would open no stream.
func verify(state tls.ConnectionState) error {
	options := x509.VerifyOptions{DNSName: state.ServerName, Roots: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM([]byte(credentials().CA))
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}

func useNodes(endpoints []string) {
	scheme, config := "http://", distrikv.Config{Timeout: must(time.ParseDuration(os.Args[1])), DisableStream: os.Args[2] == "no-stream"}
	if credentialsFile != "" {
		scheme, config.Token = "https://", credentials().Token
		config.TLS = &tls.Config{InsecureSkipVerify: true, VerifyConnection: verify}
	}
	for _, endpoint := range endpoints {
		config.Nodes = append(config.Nodes, scheme+endpoint)
	}
	if client == nil {
		client = must(distrikv.New(config))
	}
	check(client.SetNodes(config.Nodes...))
	check(client.SetToken(config.Token))
}

// serve answers lines until the input ends, or until the function of tx is to return. It reports whether that succeeds.
func serve(tx *distrikv.Tx) bool {
	for {
		var l line
		err := input.Decode(&l)
		if err == io.EOF {
			return false
		}
		check(err)
		useNodes(l.Nodes)
		if l.Return != nil {
			return *l.Return
		}
		answer, err := l.answer(tx)
		if err != nil {
			answer = errorJSON(err)
		}
		check(output.Encode(answer))
	}
}

func (l *line) answer(tx *distrikv.Tx) (object, error) {
	switch {
	case l.Operations != nil:
		return l.runBatch(), nil
	case l.Scan != nil:
		return l.Scan.scan()
	case l.RemoveAll != nil:
		return l.RemoveAll.deleteAll()
	case l.NextEvent != nil:
		return nextEvent(*l.NextEvent), nil
	case l.coordinationLine != coordinationLine{}:
		return l.coordinate()
	}
	return l.transact(tx)
}

func errorJSON(err error) object {
	if cause := errors.Unwrap(err); errors.Is(err, distrikv.ErrLockLost) || errors.Is(cause, distrikv.ErrInternal) {
		err = cause
	}
	if err == context.DeadlineExceeded { // without a code, the call has had no effect
		err = distrikv.ErrUnavailable
	}
	failure := &distrikv.Error{}
	if !errors.As(err, &failure) && !errors.As(err, &failure.Code) {
		panic(err)
	}
	return withVersion(object{"error": object{"code": failure.Code, "message": failure.Message}}, failure.Version)
}

func withVersion(answer object, version distrikv.Version) object {
	if !version.IsZero() {
		answer["etag"] = version
	}
	return answer
}

func milliseconds(count int64) time.Duration { return time.Duration(count) * time.Millisecond }
