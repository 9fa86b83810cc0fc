//go:build go1.21

package distrikv_test

import (
	"log/slog"
	"strings"
	"testing"

	"distrikv"
)

func TestAJSONLogHidesTheToken(t *testing.T) {
	var line strings.Builder
	slog.New(slog.NewJSONHandler(&line, nil)).Info("starting", "config", distrikv.Config{Token: "secret"})
	equal(t, strings.Contains(line.String(), "Token:(hidden)") && !strings.Contains(line.String(), "secret"), true)
}
