package run

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestARoleStartsAgainOnlyForALastingNewAddress(t *testing.T) {
	const written = "10.0.0.1"
	const other = "10.0.0.2"
	for _, c := range []struct {
		what, inUse, has, loads string
		lasts                   time.Duration
		want                    error
	}{
		{"no change", written, written, written, time.Hour, nil},
		{"an edited file", written, written, other, time.Hour, nil},
		{"no network", written, "", written, time.Hour, nil},
		{"no network after a move", other, "", written, time.Hour, nil},
		{"a short loss", written, other, other, addressEvery + time.Second, nil},
		{"an invalid file", written, other, "", time.Hour, nil},
		{"a new address", written, other, other, time.Hour, errMoved},
		{"the old address is back", other, written + " " + other, written, time.Hour, errMoved},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			begun := time.Now()
			w := addressWatch{
				hosts: []string{c.inUse}, detected: written, log: slog.New(slog.DiscardHandler),
				has:     func(ip string) bool { return time.Since(begun) > c.lasts || strings.Contains(c.has, ip) },
				resolve: func(context.Context, string) []string { return nil },
				reload: func() (config.File, error) {
					if c.loads == "" {
						return nil, errors.New("invalid")
					}
					return &config.Router{GRPC: config.GRPC{Advertise: c.loads + ":7601"}}, nil
				},
			}
			if err := w.run(ctx); !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", c.what, err, c.want)
			}
		})
	}
}
