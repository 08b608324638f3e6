package run

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

func TestWorkerHasStartedOnceItHasPublishedOrGivenUp(t *testing.T) {
	for needs, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, time.Hour: publishWithin} {
		synctest.Test(t, func(t *testing.T) {
			var probes adminport.Probes
			go markStarted(t.Context(), &probes, func(ctx context.Context) error {
				select {
				case <-ctx.Done():
				case <-time.After(needs):
				}
				return ctx.Err()
			})
			time.Sleep(want - time.Second)
			for _, code := range []int{http.StatusServiceUnavailable, http.StatusOK} {
				answer := httptest.NewRecorder()
				probes.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/startedz", nil))
				if answer.Code != code {
					t.Errorf("publishing needs %v: got %d, want %d", needs, answer.Code, code)
				}
				time.Sleep(2 * time.Second)
			}
		})
	}
}
