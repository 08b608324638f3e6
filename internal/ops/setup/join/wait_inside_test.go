package join

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestDoubtBecomesAWarningAndOtherFailuresStayErrors(t *testing.T) {
	blocked := errors.New("the port is blocked")
	for _, c := range []struct {
		name              string
		failure           error
		failsFor, timeout time.Duration
		want              string // warnings, error and duration
	}{
		{"a doubt that clears", doubt{blocked}, 3 * time.Second, time.Minute, "[] <nil> 3s"},
		{"a doubt that lasts", doubt{blocked}, time.Hour, time.Minute, "[the port is blocked] <nil> 15s"},
		{"a doubt until the timeout", doubt{blocked}, time.Hour, 5 * time.Second, "[the port is blocked] <nil> 5s"},
		{"an error until the timeout", blocked, time.Hour, time.Minute, "[] the port is blocked 1m0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			start := time.Now()
			warnings, err := WaitConfig{Note: func(string) {}}.repeat(ctx, func(context.Context) ([]string, error) {
				if time.Since(start) < c.failsFor {
					return nil, c.failure
				}
				return nil, nil
			})
			if got := fmt.Sprint(warnings, err, time.Since(start).Truncate(time.Second)); got != c.want {
				t.Errorf("%s: got %s, want %s", c.name, got, c.want)
			}
		})
	}
}
