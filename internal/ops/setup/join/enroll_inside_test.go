package join

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestCertificateOnlyIsRefusedForOtherRolesAndForAnEdgeThatServes(t *testing.T) {
	for _, c := range []struct {
		role   config.Role
		joined config.File
		want   string // empty for no error
	}{
		{config.RoleEdge, nil, ""},
		{config.RoleEdge, &config.Edge{CertificateOnly: true}, ""},
		{config.RoleEdge, &config.Edge{}, "another --dir"},
		{config.RoleRegion, nil, "a token for the role edge"},
	} {
		cfg := Config{CertificateOnly: true}
		cfg.Token.Role = c.role
		if err := cfg.checkCertificateOnly(c.joined); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %+v: got %v, want %q", c.role, c.joined, err, c.want)
		}
	}
}
