package grpcapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRoutersWaitInOrderInABoundedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q routerQueue
		leaveFirst, _ := q.enter(t.Context(), time.Second)
		_, _ = q.enter(t.Context(), time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := q.enter(ctx, time.Hour); !errors.Is(err, errRoutersBusy) {
			t.Fatalf("a third query, at its deadline: %v", err)
		}
		admitted := make(chan int, maxRouterWaiters)
		for i := range maxRouterWaiters {
			go func() {
				if leave, err := q.enter(t.Context(), time.Hour); err == nil {
					admitted <- i
					leave()
				}
			}()
			synctest.Wait()
		}
		begun := time.Now()
		if _, err := q.enter(t.Context(), time.Minute); !errors.Is(err, errRoutersBusy) || time.Since(begun) > 0 {
			t.Errorf("at a full queue: %v after %v", err, time.Since(begun))
		}
		leaveFirst()
		for want := range maxRouterWaiters {
			if got := <-admitted; got != want {
				t.Fatalf("query %d ran in place %d", got, want)
			}
		}
	})
}
