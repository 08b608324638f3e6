package join_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// testHost is a directory and an address of loopback. If it has units, a script stands in for systemctl.
type testHost struct {
	t        *testing.T
	layout   installation.Layout
	name, ip string
}

// enter makes systemctl work on this host, and returns the context of one command.
func (h *testHost) enter() context.Context {
	os.Setenv("TEST_HOST", h.layout.Config) // newFleet restores it
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	h.t.Cleanup(cancel)
	return ctx
}

func (h *testHost) path(name string) string { return filepath.Join(h.layout.Config, name) }

func (h *testHost) note(text string) { h.t.Logf("%s: %s", h.name, text) }

func (h *testHost) config(t token.Token) join.Config {
	return join.Config{Layout: h.layout, Token: t, Name: h.name, Address: h.ip, Note: h.note}
}

func (h *testHost) leave(cfg join.LeaveConfig) ([]join.Left, error) {
	cfg.Layout, cfg.Note = h.layout, h.note
	return join.Leave(h.enter(), cfg)
}

func (h *testHost) read(name string) string {
	h.t.Helper()
	text, err := os.ReadFile(h.path(name))
	must(h.t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}
