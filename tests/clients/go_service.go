// A leader that serves impatient gets and puts over TLS, for go_module.py: go_service URL...
//
// CA and TOKEN hold its credentials. It answers each line of input with its counts.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http/httptrace"
	"os"
	"sync/atomic"
	"time"

	"distrikv"
)

const (
	goroutines = 1000
	pause      = 4 * time.Second
	deadline   = time.Second
)

var answered, failed, dials atomic.Int64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func call(ctx context.Context, client *distrikv.Client, number int) (err error) {
	if key := fmt.Sprint("user/", number/2); number%2 == 0 {
		_, err = client.Get(ctx, key)
	} else {
		_, err = client.Put(ctx, key, []byte("seen"))
	}
	return err
}

func serve(ctx context.Context, client *distrikv.Client, number int) {
	for time.Sleep(pause * time.Duration(number) / goroutines); ctx.Err() == nil; time.Sleep(pause) {
		limited, cancel := context.WithTimeout(ctx, deadline)
		if err := call(limited, client, number); err == nil || errors.Is(err, distrikv.ErrNotFound) {
			answered.Add(1)
		} else {
			failed.Add(1)
		}
		cancel()
	}
}

func main() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(os.Getenv("CA")))
	client, err := distrikv.New(distrikv.Config{Nodes: os.Args[1:], Token: os.Getenv("TOKEN"), TLS: &tls.Config{RootCAs: roots}})
	check(err)
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{ConnectStart: func(_, _ string) { dials.Add(1) }})
	check(client.WithLock(ctx, "leader", func(ctx context.Context, lock *distrikv.Lock) error {
		for number := 0; number < goroutines; number++ {
			go serve(ctx, client, number)
		}
		for input := bufio.NewScanner(os.Stdin); input.Scan() && lock.Err() == nil; {
			check(json.NewEncoder(os.Stdout).Encode(map[string]int64{"answered": answered.Load(), "failed": failed.Load(), "dials": dials.Load()}))
		}
		_, err := client.Atomic(ctx, []distrikv.Op{lock.Check()})
		return err
	}, distrikv.TTL(25*time.Second)))
}
