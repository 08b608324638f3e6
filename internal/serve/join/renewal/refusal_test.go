package renewal_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
)

// revokedLines counts the lines of a log that speak of a revoked certificate.
type revokedLines struct{ atomic.Int32 }

func (r *revokedLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "revoked") {
		r.Add(1)
	}
	return len(line), nil
}

func TestAProcessThatHasMissedItsRevocationLogsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		h := f.Add("iad", "a")
		h.Stop()
		var lines revokedLines
		run := func() {
			agent := renewal.Open(renewal.Config{
				Identity: h.Source, Addresses: h.Addresses, Globals: []string{issuertest.Address}, Network: &f.Network,
				Logger: slog.New(slog.NewTextHandler(&lines, nil)),
			})
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			_ = agent.Run(ctx) // it returns nil
		}
		f.Unready.Store(true)
		run()
		f.Unready.Store(false)
		if n := lines.Load(); n != 0 {
			t.Errorf("%d lines blame a revocation for a global node that is not ready", n)
		}
		if err := f.Revoke(true, h.Source.Holder()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		run()
		if n := lines.Load(); n != 1 {
			t.Errorf("%d lines speak of the revocation, want 1", n)
		}
	})
}
