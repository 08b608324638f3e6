package join

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func TestACopyKeepsItsSettingsButNotItsIdentity(t *testing.T) {
	const draft = "# new\nnode = \"b\"\ngateway = true\nadmin = \"127.0.0.1:1\"\n[grpc]\nadvertise = \"192.0.2.2:1\" # detected\n"
	for old, want := range map[string]string{
		"# old\n  node='a' # mine\nadmin = '127.0.0.1:9'\n": "# old\nnode = \"b\"\ngateway = true\nadmin = '127.0.0.1:9'\n",
		"#\ngateway = false\n[grpc]\nadvertise = 'a:1'\n[[template]]\nnode = 'x'\n[dns]\nlisten = '192.0.2.1:53'": "#\nnode = \"b\"\ngateway = false\n" +
			"[grpc]\nadvertise = \"192.0.2.2:1\" # detected\n[[template]]\nnode = 'x'\n[dns]\nlisten = '192.0.2.2:53'",
	} {
		if got := mergeSettings(old, draft, "192.0.2.2"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestACopyWithTheOriginalsHostnameGetsAValidPermanentName(t *testing.T) {
	for _, hostname := range []string{"w1", strings.Repeat("a", fleet.MaxNodeName)} {
		if got := numbered(hostname); got == hostname || fleet.Worker(got).Check() != nil || fleet.IsShortLived(got) {
			t.Errorf("%s becomes %s", hostname, got)
		}
	}
}
