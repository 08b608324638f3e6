package testapp_test

import (
	"context"
	"errors"
	"net/http"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
)

func start(t *testing.T) *testapp.Machine {
	m, err := testapp.Open(judge.Machine{App: "web", ID: "m"}, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- m.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return m
}

func get(ctx context.Context, c *http.Client, m *testapp.Machine, path string) error {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Addr.String()+path, nil)
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func TestAMachineOutlivesAHangUpButNotACrash(t *testing.T) {
	m, c := start(t), &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, path := range []string{testapp.HangUp, testapp.Crash} {
		if err := get(t.Context(), c, m, path); err == nil || m.Requests(path) != 1 {
			t.Errorf("%s: %v, after %d requests", path, err, m.Requests(path))
		}
	}
	if err := get(t.Context(), c, m, "/"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after the crash: %v", err)
	}
}
