package proxyconfig_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func TestIncludesFollowsDirectivesAndAdmitsDoubt(t *testing.T) {
	const yes, no, unsure = "yes", "no", "unsure"
	for _, c := range []struct{ proxy, main, inner, want string }{
		{"caddy", ":80 {\n}\nimport DIR/fire*.out\n", "", yes},
		{"caddy", "\ufeffimport ./*.out\r\n", "", yes},
		{"caddy", "import \"DIR/firebreak.out\" # routes", "", yes},
		{"caddy", "import `firebreak.out`", "", yes},
		{"caddy", "import sites/link", "", yes},
		{"caddy", "import */inner", "import ../firebreak.out", yes},
		{"caddy", "import {$SITES}\nimport firebreak.out", "", yes},
		{"caddy", "", "", no},
		{"caddy", ":80 {\n\troot * /usr/share/caddy\n}\n", "import ../firebreak.out", no},
		{"caddy", "# import firebreak.out\n#import firebreak.out", "", no},
		{"caddy", "(log) {\n}\nimport log\nimport sites/in*", "import ../main\nimport firebreak.out", no},
		{"caddy", "import {$SITES}", "", unsure},
		{"caddy", "import DIR/hidden/*", "", unsure},
		{"nginx", "http{include DIR/*.out;}", "", yes},
		{"nginx", "return 200 'a #b'; include # routes\n '[!x]*.out';", "", yes},
		{"nginx", "include sites/inner;", "include firebreak.out;", yes},
		{"nginx", "include mime.types; include sites/in*; # include *.out;", "import firebreak.out;", no},
	} {
		dir := t.TempDir()
		write := func(name, text string) error {
			return os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600)
		}
		if err := errors.Join(
			os.Mkdir(dir+"/sites", 0o700), os.Symlink("../firebreak.out", dir+"/sites/link"),
			write("main", c.main), write("sites/inner", c.inner), write("firebreak.out", ""),
		); err != nil {
			t.Fatal(err)
		}
		found, err := proxyconfig.Includes(c.proxy, dir+"/main", dir+"/firebreak.out")
		got := no
		if err != nil {
			got = unsure
		} else if found {
			got = yes
		}
		if got != c.want {
			t.Errorf("%s with %q and %q: got %s (%v), want %s", c.proxy, c.main, c.inner, got, err, c.want)
		}
	}
}
