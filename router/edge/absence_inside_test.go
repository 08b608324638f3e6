package edge

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
)

func TestOnlyALastingAbsenceOfTheProxyIsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var absence proxyAbsence
		var runs atomic.Bool
		routertest.Run(t, func(ctx context.Context) error {
			return absence.run(ctx, func(context.Context) error {
				if runs.Load() {
					return nil
				}
				return errors.New("it is gone")
			})
		})
		for i, step := range []struct {
			runs   bool
			lasts  time.Duration
			alarms int
		}{{false, 21 * time.Second, 0}, {true, 10 * time.Second, 0}, {false, 20 * time.Second, 0}, {false, 20 * time.Second, 1}, {true, 10 * time.Second, 0}} {
			runs.Store(step.runs)
			time.Sleep(step.lasts)
			synctest.Wait()
			if got := absence.alarms(); len(got) != step.alarms {
				t.Errorf("step %d: %v", i, got.Texts())
			}
		}
	})
}

func TestAClosedPortCountsOnlyIfItWasOpen(t *testing.T) {
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	early := listenerWatch{address: proxy.Addr().String()}
	late := early
	if err := early.closed(t.Context()); err != nil {
		t.Errorf("while it listens: %v", err)
	}
	proxy.Close()
	if early.closed(t.Context()) == nil {
		t.Error("the end of the proxy is not noticed")
	}
	if err := late.closed(t.Context()); err != nil {
		t.Errorf("a port that was never open: %v", err)
	}
}
