package cmdflag_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
)

func TestAPastMomentIsATimeOrADuration(t *testing.T) {
	now := time.Date(2026, 11, 25, 13, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"10m":                       "2026-11-25T12:50:00Z",
		"1d ago":                    "2026-11-24T13:00:00Z",
		"2026-11-25T13:30:00+01:00": "2026-11-25T12:30:00Z",
		"2026-11-25T13:30:00Z":      "is in the future",
		"2026-11-25 12:00":          "want a time with its zone",
		"-10m":                      "how long ago, such as 10m",
	} {
		at, err := cmdflag.ParsePast(text, now)
		got := at.UTC().Format(time.RFC3339)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestACheckpointIsChosenByADurationToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if at, err := cmdflag.ParseAt("30s"); err != nil || time.Since(at) != 30*time.Second {
			t.Errorf("got %v, %v", at, err)
		}
	})
}
