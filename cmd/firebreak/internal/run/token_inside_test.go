package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestATokenOfAnotherRoleHasTwoRemedies(t *testing.T) {
	var cfg join.Config
	cfg.Token.Role = config.RoleEdge
	_, err := chooseRole(cfg, config.RoleRegion, nil)
	if !strings.Contains(fmt.Sprint(err), "omit --role, or use a token for the role region") {
		t.Error(err)
	}
}

func TestOnlyAPodWithoutATokenIsToldOfItsSecret(t *testing.T) {
	for host, want := range map[string]bool{"": false, "192.0.2.1": true} {
		t.Setenv("KUBERNETES_SERVICE_HOST", host)
		if err := forSupervisor(join.ErrNoToken); strings.Contains(err.Error(), "Secret") != want {
			t.Errorf("with the API server %q: %v", host, err)
		}
	}
}
