package scope_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

func TestAnEmptyScopeDiffersFromNone(t *testing.T) {
	if _, limited := scope.Of(t.Context()); limited {
		t.Error("a plain context has a scope")
	}
	if cursor, limited := scope.Of(scope.UpTo(t.Context(), 0)); cursor != 0 || !limited {
		t.Errorf("got %d, %v", cursor, limited)
	}
}
