// Queue.Work: worker SETTINGS. ../README.md has the steps and the events.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"distrikv"
)

const pollInterval = 20 * time.Millisecond

var settings struct {
	URLs         []string
	Token, Queue string
	Slots, Tries int
	TimeoutMs    time.Duration  `json:"timeout_ms"`
	HoldMs       time.Duration  `json:"hold_ms"`
	TimeLimitMs  time.Duration  `json:"time_limit_ms"`
	GraceMs      time.Duration  `json:"grace_ms"`
	PauseMs      *time.Duration `json:"pause_ms"`
}

type tenantKey struct{}

func check(err error) {
	if errors.Is(err, distrikv.ErrHandlerStuck) {
		log.Fatal("HandlerStuck: ", err)
	} else if err != nil {
		log.Fatal(err)
	}
}

func report(fields map[string]any) { check(json.NewEncoder(os.Stdout).Encode(fields)) }

func wordsOf(job *distrikv.Job) []string {
	line, _, _ := strings.Cut(string(job.Value), "\n")
	return strings.Fields(line)
}

func isOpen(gate string) bool {
	_, err := os.Stat(gate)
	return err == nil
}

func runStep(ctx context.Context, job *distrikv.Job, verb, text string) error {
	number, _ := strconv.Atoi(text)
	duration := time.Duration(number) * time.Millisecond
	switch verb {
	case "open":
		return os.WriteFile(text, nil, 0o600)
	case "await":
		if text == "stop" {
			<-job.Stopping()
		} else if text == "cancel" {
			<-ctx.Done()
		} else {
			for !isOpen(text) {
				time.Sleep(pollInterval)
			}
		}
	case "sleep", "block":
		time.Sleep(duration)
	case "tenant": // a handler cannot change its context
	case "crash":
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "extend":
		return job.Extend(ctx, duration)
	case "finish":
		return job.Finish(ctx, distrikv.OpIncrement(text, 1))
	case "give-back":
		return job.GiveBack(ctx, duration)
	case "snooze":
		return job.Snooze(ctx, duration)
	case "set-aside":
		return job.SetAside(ctx, text)
	case "fail":
		return errors.New(text)
	case "permanent":
		return fmt.Errorf("wrapped: %w", distrikv.PermanentError(errors.New(text)))
	case "abort":
		return ctx.Err()
	default:
		log.Fatal("unknown step ", verb)
	}
	return nil
}

func handle(ctx context.Context, job *distrikv.Job) error {
	words := wordsOf(job)
	tell := func(event string) {
		report(map[string]any{"event": event, "job": words[0], "try_number": job.Try, "cancelled": ctx.Err() != nil,
			"size": len(job.Value), "content_type": job.ContentType, "tenant": ctx.Value(tenantKey{})})
	}
	tell("start")
	for _, step := range words[1:] {
		if verb, text, _ := strings.Cut(step, "="); verb != "pass" {
			if err := runStep(ctx, job, verb, text); err != nil {
				return err
			}
			tell(step)
		} else if isOpen(text) {
			break
		}
	}
	tell("return")
	return nil
}

func options() []distrikv.Option {
	all := []distrikv.Option{distrikv.OnError(func(job *distrikv.Job, err error) {
		name := ""
		if job != nil {
			name = wordsOf(job)[0]
		}
		report(map[string]any{"event": "error", "job": name, "text": fmt.Sprintf("%.300s", err)})
	})}
	add := func(isGiven bool, option distrikv.Option) {
		if isGiven {
			all = append(all, option)
		}
	}
	add(settings.Slots > 0, distrikv.Concurrency(settings.Slots))
	add(settings.Tries > 0, distrikv.Tries(settings.Tries))
	add(settings.HoldMs > 0, distrikv.Hold(settings.HoldMs*time.Millisecond))
	add(settings.TimeLimitMs > 0, distrikv.TimeLimit(settings.TimeLimitMs*time.Millisecond))
	add(settings.GraceMs > 0, distrikv.GracePeriod(settings.GraceMs*time.Millisecond))
	if pause := settings.PauseMs; pause != nil {
		all = append(all, distrikv.RetryDelay(*pause*time.Millisecond, *pause*time.Millisecond))
	}
	return all
}

func main() {
	ctx, stop := signal.NotifyContext(context.WithValue(context.Background(), tenantKey{}, "work"), syscall.SIGTERM)
	defer stop()
	check(json.Unmarshal([]byte(os.Args[1]), &settings))
	client, err := distrikv.New(distrikv.Config{Nodes: settings.URLs, Token: settings.Token, Timeout: settings.TimeoutMs * time.Millisecond})
	check(err)
	check(client.Queue(settings.Queue).Work(ctx, handle, options()...))
}
