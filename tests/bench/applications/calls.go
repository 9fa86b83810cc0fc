// The Go application of ../clients.py: calls FORM get HOST:PORT KEYS
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"distrikv"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns the call to measure.
func connect(form, url string) func(key string) ([]byte, error) {
	if form == "distrikv" {
		client, err := distrikv.New(distrikv.Config{Nodes: []string{url}})
		check(err)
		return func(key string) ([]byte, error) {
			entry, err := client.Get(context.Background(), key)
			return entry.Value, err
		}
	}
	client := http.Client{Transport: &http.Transport{DisableCompression: true}}
	return func(key string) ([]byte, error) {
		response, err := client.Get(url + "/v1/kv/" + key)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		return io.ReadAll(response.Body)
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func main() {
	get, expected := connect(os.Args[1], "http://"+os.Args[3]), strings.Repeat("v", 100)
	count, err := strconv.Atoi(os.Args[4])
	check(err)
	keys := make([]string, count)
	for number := range keys {
		keys[number] = fmt.Sprintf("key:%012d", number)
	}
	var seconds float64
	for input := json.NewDecoder(os.Stdin); input.Decode(&seconds) == nil; {
		var spent []float64
		cpu, start := cpuSeconds(), time.Now()
		for now := 0.0; now < seconds; {
			value, err := get(keys[len(spent)%count])
			check(err)
			if string(value) != expected {
				log.Fatal("wrong result")
			}
			before := now
			now = time.Since(start).Seconds()
			spent = append(spent, 1e6*(now-before))
		}
		cpu = cpuSeconds() - cpu
		sort.Float64s(spent)
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"calls": len(spent), "cpu_seconds": cpu, "p50_us": spent[len(spent)/2], "p99_us": spent[len(spent)*99/100]}))
	}
}
