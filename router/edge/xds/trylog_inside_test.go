package xds

import (
	"strings"
	"testing"
)

func FuzzParseTry(f *testing.F) {
	f.Add("firebreak.try 200 10.0.0.7:80 web/http/http")
	f.Add("firebreak.try 0 - web+blue")
	f.Fuzz(func(t *testing.T, line string) {
		got, ok := parseTry(line)
		if ok && (!strings.HasPrefix(line, tryMark) || !strings.Contains(line, got.app) || got.errors > 1) {
			t.Errorf("got %+v", got)
		}
	})
}
