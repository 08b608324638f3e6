package join_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

func TestBadGlobalsAndSeedsAreRefused(t *testing.T) {
	l, err := installation.Open(t.TempDir())
	must(t, err)
	for want, given := range map[string]renewal.Given{
		"--global":         {Globals: []string{"no-port"}},
		"unspecified":      {Globals: []string{"0.0.0.0:7501"}},
		"over the limit":   {Globals: make([]string, 100)},
		"leave out --seed": {Seeds: []string{"127.0.0.1:7400"}},
	} {
		_, err := join.Enroll(t.Context(), join.Config{Layout: l, Token: token.Token{Role: config.RoleEdge}, Given: given})
		wantError(t, err, want)
	}
}
