package installation

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// storedMark is the comment as users have it in their files.
const storedMark = " # join detected 192.0.2.7, and replaces it if the host loses it"

func TestADetectedAddressReplacesNothingThatTheUserChose(t *testing.T) {
	l := open(t)
	text, _ := draft(t, l, planOf(config.RoleRegion, Address{Host: "192.0.2.7"}))
	text = strings.NewReplacer(`.7:7400"`, `.7:7400"`+storedMark, `.7:7401"`, `.7:7401"`+storedMark).Replace(text)
	for _, c := range []struct{ what, old, edit, want string }{
		{"a comment above the heading", "# Written", "\uFEFF# mine\n# Written", `"192.0.2.8:7401" # join detected 192.0.2.8,`},
		{"CRLF", "\n", "\r\n", `"192.0.2.8:7401"`},
		{"another style", `advertise = "192.0.2.7:7401"`, `  advertise='192.0.2.7:7401'`, `"192.0.2.8:7401"`},
		{"an edited address", "192.0.2.7:7401", "nat.example:7401", `"nat.example:7401"`},
		{"a listener on the old address", "0.0.0.0:7401", "192.0.2.7:7401", `listen = "192.0.2.8:7401"`},
		{"a listener elsewhere", `"0.0.0.0:7401"`, `"127.0.0.1:7401" # mine`, `listen = "127.0.0.1:7401" # mine`},
		{"its own seed", "192.0.2.2:7400", "192.0.2.7:7400", `seeds = ["192.0.2.8:7400"]`},
		{"the address of its only seed", "192.0.2.2:7400", "192.0.2.8:7400", `seeds = ["192.0.2.7:7400"]`},
	} {
		if err := os.WriteFile(l.ConfigFile(config.RoleRegion), []byte(strings.ReplaceAll(text, c.old, c.edit)), 0o600); err != nil {
			t.Fatal(err)
		}
		got, f, err := l.Readdress(config.RoleRegion, Address{Host: "192.0.2.8", Detected: true})
		if err != nil || !strings.Contains(string(got), c.want) || config.GossipOf(f).Advertise != "192.0.2.8:7400" {
			t.Errorf("%s: %v; want %s in:\n%s", c.what, err, c.want, got)
		}
	}
}

func TestAProcessMovesOnlyToAnAddressOfTheSameKind(t *testing.T) {
	for move, want := range map[string]bool{
		"10.0.0.1 172.16.0.1": true, "192.0.2.1 198.51.100.1": true, "192.0.2.1 10.0.0.1": true, "fd00::1 fd00::2": true,
		"10.0.0.1 192.0.2.1": false, "100.64.0.1 192.0.2.1": false, "fd00::1 2001:db8::1": false,
		"192.0.2.1 127.0.1.1": false, "192.0.2.1 169.254.0.1": false, "10.0.0.1 fd00::1": false,
		"100.64.0.1 100.64.0.2": true,
	} {
		old, ip, _ := strings.Cut(move, " ")
		if got := mayReplace(netip.MustParseAddr(old), netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s: %v, want %v", move, got, want)
		}
	}
}

func FuzzReaddress(f *testing.F) {
	f.Add("[gossip]\nlisten = ':1'\nadvertise = \"192.0.2.7:1\"" + storedMark + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		got := readdress([]byte(text), &config.Region{}, Address{Host: "192.0.2.8", Detected: true})
		if detectedIn([]byte(text)) == "" && string(got) != text {
			t.Errorf("a file without a detected address has become %q", got)
		}
	})
}
