package timescale

import (
	"reflect"
	"testing"
	"time"
)

func TestOnlyALinkedFactorShortensTimes(t *testing.T) {
	defer func() { linked = "" }()
	for _, c := range []struct {
		linked  string
		d, want time.Duration
	}{
		{"", 24 * time.Hour, 24 * time.Hour},
		{"-5", time.Hour, time.Hour},
		{"1440", 24 * time.Hour, time.Minute},
		{"1440", time.Minute, 2 * time.Second},
		{"1440", time.Second, time.Second},
	} {
		if linked = c.linked; Of(c.d) != c.want {
			t.Errorf("factor %q: %v becomes %v, want %v", c.linked, c.d, Of(c.d), c.want)
		}
	}
}

// The linker ignores a symbol that does not exist.
func TestSymbolNamesThisPackage(t *testing.T) {
	type here struct{}
	if want := reflect.TypeFor[here]().PkgPath() + ".linked"; Symbol != want {
		t.Errorf("Symbol is %s, want %s", Symbol, want)
	}
}
