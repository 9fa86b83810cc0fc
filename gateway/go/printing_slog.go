//go:build go1.21

package distrikv

import "log/slog"

// LogValue hides the token, also from a handler that writes JSON.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }
