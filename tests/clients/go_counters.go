// Concurrent increments and gets, which share streams, for go_module.py: go_counters URL...
//
// It has a client for each token in TOKENS, and a goroutine for each client and each key in KEYS. A wrong count ends it.
// It answers each line of input with each goroutine's numbers of increments and of forbidden ones.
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
	"os"
	"strings"
	"sync"
	"time"

	"distrikv"
)

var (
	mu     sync.Mutex // guards counts
	counts = map[string]int{}
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func count(client *distrikv.Client, user int, key string) {
	for ctx, want := context.Background(), int64(1); ; {
		name := fmt.Sprint(user, " ", key)
		sum, err := client.Increment(ctx, key, 1)
		if errors.Is(err, distrikv.ErrUnknownOutcome) && strings.Contains(err.Error(), "no write grant") {
			continue // the refusal has followed a broken connection
		} else if errors.Is(err, distrikv.ErrForbidden) {
			name += " forbidden"
		} else {
			check(err)
			entry, err := client.Get(ctx, key)
			if check(err); sum != want || string(entry.Value) != fmt.Sprint(want) {
				log.Fatalf("%s: the sum is %d and the value %s, not %d", name, sum, entry.Value, want)
			}
			want++
		}
		mu.Lock()
		counts[name]++
		mu.Unlock()
	}
}

func main() {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(os.Getenv("CA")))
	for user, token := range strings.Split(os.Getenv("TOKENS"), " ") {
		client, err := distrikv.New(distrikv.Config{Nodes: os.Args[1:], Token: token, TLS: &tls.Config{RootCAs: roots}, Timeout: time.Minute})
		check(err)
		for _, key := range strings.Fields(os.Getenv("KEYS")) {
			go count(client, user, key)
		}
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		mu.Lock()
		check(json.NewEncoder(os.Stdout).Encode(counts))
		mu.Unlock()
	}
}
