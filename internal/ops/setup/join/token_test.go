package join_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

func TestTokenComesFromArgumentFileInputOrVariable(t *testing.T) {
	want := token.Token{
		Fleet: "acme", Role: config.RoleEdge, Globals: []string{"192.0.2.1:7501"},
		Pins: []string{strings.Repeat("ab", 16)}, Secret: token.NewSecret(),
	}
	text, file := want.Text(), filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\ufefffirebreak join "+text+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]join.TokenSource{
		"argument": {Args: []string{text}, Variable: "other"},
		"pieces":   {Args: []string{text[:40], text[40:]}},
		"file":     {File: file, Variable: "other"},
		"input":    {Args: []string{"-"}, In: strings.NewReader(text + "\n")},
		"variable": {Variable: text},
	} {
		if got, err := s.Read(); err != nil || got.Secret != want.Secret {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for name, s := range map[string]join.TokenSource{
		"as the file's name": {File: text}, "twice": {Args: []string{text}, File: file},
		"cut": {Args: []string{text[:60]}}, "empty": {Args: []string{""}, Variable: text},
	} {
		if _, err := s.Read(); exit.Code(err) != exit.Usage || strings.Contains(err.Error(), text[:12]) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
