package template

import (
	"bytes"
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEveryRendersOnceInEachPeriod(t *testing.T) {
	from := write(t, filepath.Join(t.TempDir(), "from"), `{{every "1m"}} {{$_ := every "1h"}}`)
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		r, err := New(Config{Templates: []Spec{{From: from, To: Stdout}}, Stdout: &out})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()
		err = r.Run(ctx)
		if want := "2000-01-01T00:00:00Z 2000-01-01T00:01:00Z 2000-01-01T00:02:00Z "; err != nil || out.String() != want {
			t.Errorf("got %q and %v, want %q", &out, err, want)
		}
	})
}

func TestEveryRefusesShortAndInvalidPeriods(t *testing.T) {
	for _, period := range []string{"", "60", "-1m", "10ms"} {
		if _, err := new(pass).every(period); err == nil || !strings.Contains(err.Error(), "such as 1m") {
			t.Errorf("%q: %v", period, err)
		}
	}
}
