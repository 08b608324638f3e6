package proxyconfig_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func TestAShippedPathStandsForTheProgramsTextUnlessItsFileIsEdited(t *testing.T) {
	const packaged = "the text of another package"
	const shipped = proxyconfig.Dir + "/nginx.conf.tmpl"
	builtIn, _ := proxyconfig.Text("nginx")
	for name, c := range map[string]struct{ path, text, want string }{
		"as installed":            {shipped, packaged, builtIn},
		"by an unclean path":      {proxyconfig.Dir + "/./nginx.conf.tmpl", packaged, builtIn},
		"edited":                  {shipped, packaged + "!", packaged + "!"},
		"copied elsewhere":        {"/etc/firebreak/nginx.conf.tmpl", packaged, packaged},
		"copied over another one": {proxyconfig.Dir + "/haproxy.cfg.tmpl", packaged, packaged},
		"the user's own":          {proxyconfig.Dir + "/mine.tmpl", "mine", "mine"},
	} {
		path := t.TempDir() + c.path
		dir := filepath.Dir(path)
		list := fmt.Appendf(nil, "%x  nginx.conf.tmpl\n", sha256.Sum256([]byte(packaged)))
		err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(path, []byte(c.text), 0o600), os.WriteFile(dir+"/templates.sha256", list, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := proxyconfig.ReadTemplate(path); got != c.want || err != nil {
			t.Errorf("%s: got %.40q, %v, want %.40q", name, got, err, c.want)
		}
	}
}

func TestOnlyAShippedTemplateNeedsNoFile(t *testing.T) {
	root := t.TempDir()
	want, _ := proxyconfig.Text("nginx")
	if got, err := proxyconfig.ReadTemplate(root + proxyconfig.Dir + "/nginx.conf.tmpl"); got != want || err != nil {
		t.Errorf("got %.40q, %v", got, err)
	}
	for _, path := range []string{"/nginx.conf.tmpl", proxyconfig.Dir + "/mine.tmpl"} {
		if _, err := proxyconfig.ReadTemplate(root + path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
