package jsoncolumn_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
)

// Package table compares Check with SQLite itself.
func TestCheckNamesTheColumnAndTheCause(t *testing.T) {
	nested := func(depth int) string {
		return `{"a":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + "}"
	}
	for text, want := range map[string]string{
		"":           "",
		nested(1000): "",
		nested(1001): "metadata is nested 1001 levels deep, over the limit of 1000",
		"[1]":        "metadata is not a JSON object",
		"{} x":       "metadata is not a JSON object",
	} {
		got := ""
		if err := jsoncolumn.Check("metadata", text); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%.20q: got %q, want %q", text, got, want)
		}
	}
}
