// The Go application of ../job_queue.py: jobs HOST:PORT WORKERS
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"time"

	"distrikv"
)

const jobsPerBatch = 1000

var value = bytes.Repeat([]byte("j"), 100)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// drain returns the jobs per second. Those during the workers' start are not timed.
func drain(client *distrikv.Client, queue *distrikv.Queue, workers, timed int) float64 {
	untimed := 2 * workers
	var adds []distrikv.Op
	for left := untimed + timed; left > 0; left-- {
		if adds = append(adds, queue.OpAdd(value)); len(adds) == jobsPerBatch || left == 1 {
			must(client.Atomic(context.Background(), adds))
			adds = nil
		}
	}
	var mutex sync.Mutex
	var began time.Time
	var spent time.Duration
	seen := make(map[string]bool, untimed+timed)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	must(0, queue.Work(ctx, func(_ context.Context, job *distrikv.Job) error {
		mutex.Lock()
		defer mutex.Unlock()
		if seen[job.ID] || job.Try != 1 || !bytes.Equal(job.Value, value) {
			log.Fatalf("the job %s ran twice, or has changed", job.ID)
		}
		switch seen[job.ID] = true; len(seen) {
		case untimed:
			began = time.Now()
		case untimed + timed:
			spent = time.Since(began)
			stop()
		}
		return nil
	}, distrikv.Concurrency(workers), distrikv.OnError(func(_ *distrikv.Job, err error) { log.Fatal(err) })))
	if status := must(queue.Status(context.Background())); status.Ready+status.Held+status.Delayed+status.Dead != 0 {
		log.Fatalf("a job was not finished: %+v", status)
	}
	return float64(timed) / spent.Seconds()
}

func main() {
	client := must(distrikv.New(distrikv.Config{Nodes: []string{"http://" + os.Args[1]}}))
	workers := must(strconv.Atoi(os.Args[2]))
	rate, seconds := 1000.0, 0.0
	for input := json.NewDecoder(os.Stdin); input.Decode(&seconds) == nil; {
		rate = drain(client, client.Queue("go"), workers, int(math.Max(float64(2*workers), rate*seconds)))
		fmt.Printf("{\"ops_per_second\": %f}\n", rate)
	}
}
