package killswitch_test

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
)

// If an invalid name were accepted, the kill switch would silently have no
// effect.
func TestNamesAreUnderstoodOrRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "control.toml")
	write(t, path, "deny_node = [\"IAD-2\", \"iad-3 \", \"iad-2\"]\n")
	c, err := killswitch.Open(path, nil)
	if err != nil || !c.DenyNode("iad-2") || !c.DenyNode("iad-3") || len(c.State().Switches.DenyNode) != 2 {
		t.Errorf("capitals and a space: %v", err)
	}
	for text, want := range map[string]string{
		"\ndeny_node = [\"iad_2\"]\n":           path + ":2:1: deny_node",
		"deny_node = [\"iad-2.example.com\"]\n": "deny_node",
		"deny_node = [iad-2]\n":                 "want a list of strings in straight quotes",
		"deny_node = [\"10.0.0.1:7400\"]\n":     "deny_node",
		"deny_app = [\"web\"]\n":                "has no effect on this process, which supports only freeze_egress, deny_node",
	} {
		write(t, path, text)
		if _, err := killswitch.Open(path, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestAFileOfPowerShellIsObeyed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "control.toml")
	text, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("deny-app = [\"web\"]\r\nserve-last-good = true\r\n")
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, text)
	c, err := killswitch.Open(path, nil, killswitch.RouterSwitches...)
	if err != nil {
		t.Fatal(err)
	}
	if !c.DenyApp("web") || c.DenyApp("api") || !c.ServeLastGood() {
		t.Errorf("%+v", c.State())
	}
	if a := c.Alarms(); len(a) != 1 || !strings.Contains(a[0].Text, "serve_last_good = true, deny_app = [web]") {
		t.Errorf("alarms %q", a)
	}
}
