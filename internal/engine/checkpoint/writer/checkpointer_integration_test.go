//go:build integration

package writer

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
)

// The first copy of a large database takes long.
func TestAChildTellsWhileItMakesALongCopy(t *testing.T) {
	server := s3test.Start(t)
	c := start(t)
	o := c.order
	o.Every, o.To, o.State = 10*time.Millisecond, server.Address, t.TempDir()
	slow := make(chan struct{})
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			<-slow
		}
		server.Pass(w, r)
	})
	order, enough := io.Pipe()
	said, out := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- Copy(t.Context(), order, out, slog.New(slog.DiscardHandler)) }()
	if err := json.NewEncoder(enough).Encode(o); err != nil {
		t.Fatal(err)
	}
	var l checkpoint.ChildStatus
	lines := json.NewDecoder(said)
	for range 2 {
		if err := lines.Decode(&l); err != nil || l.Copied != 0 || l.Failure != "" {
			t.Errorf("said %+v, %v", l, err)
		}
	}
	close(slow)
	for l.Copied == 0 {
		if err := lines.Decode(&l); err != nil {
			t.Fatal(err)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, said) }()
	if err := errors.Join(enough.Close(), <-ended); err != nil {
		t.Error(err)
	}
}
