// The web service of calls.go. Each request reads its session, and a POST also changes it.

package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"time"
)

const sessionTTL = 24 * time.Hour

type session struct {
	User  int      `json:"user"`
	Views int      `json:"views"`
	Cart  []string `json:"cart,omitempty"`
	CSRF  string   `json:"csrf,omitempty"`
}

func visit(ctx context.Context, s store, key string, changes bool) (found session, err error) {
	value, err := s.load(ctx, key)
	if err != nil {
		return found, err
	}
	if check(json.Unmarshal(value, &found)); !changes {
		return found, nil
	}
	found.Views++
	return found, s.save(ctx, key, must(json.Marshal(found)), sessionTTL)
}

// serve returns the port.
func serve(s store, prefix string) int {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go http.Serve(listener, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		ctx, cancel := s.contextOf(request.Context())
		defer cancel()
		id, _, _ := strings.Cut(strings.TrimPrefix(must(request.Cookie("sid")).Value, "s:"), ".")
		found, err := visit(ctx, s, prefix+id, request.Method == http.MethodPost)
		if request.Context().Err() == nil && check(err) { // wrk leaves without its last replies
			json.NewEncoder(response).Encode(session{User: found.User, Views: found.Views})
		}
	}))
	return listener.Addr().(*net.TCPAddr).Port
}
