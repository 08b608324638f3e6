//go:build integration

package testapp_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"
)

func TestAMachineThatDropsPacketsIsSilentOnOldAndNewConnections(t *testing.T) {
	m, c := start(t), &http.Client{Transport: &http.Transport{}}
	if err := errors.Join(get(t.Context(), c, m, "/"), m.DropPackets()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := get(ctx, c, m, "/"); !errors.Is(err, context.DeadlineExceeded) || m.Requests("/") != 1 {
		t.Errorf("on the open connection: %v, after %d requests", err, m.Requests("/"))
	}
	_, err := net.DialTimeout("tcp", m.Addr.String(), 200*time.Millisecond)
	if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
		t.Errorf("new connection: %v", err)
	}
}
