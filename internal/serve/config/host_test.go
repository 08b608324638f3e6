package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

func TestAnyRegionNodeMayBeAGateway(t *testing.T) {
	for _, c := range []struct {
		line string
		role identity.Role
		want bool
	}{
		{"", identity.Gateway, true},
		{"", identity.Node, false},
		{"gateway = true", identity.Node, true},
		{"gateway = false", identity.Gateway, false},
	} {
		text := strings.Replace(config.Example(config.RoleRegion), "gateway = true", c.line, 1)
		f, err := config.Parse(config.RoleRegion, "f.toml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := f.(*config.Region).IsGateway(identity.ID{Role: c.role}); got != c.want {
			t.Errorf("%q with a certificate of role %v: gateway %v", c.line, c.role, got)
		}
	}
}

func TestCheckOnTheHostOpensWhatAFileNames(t *testing.T) {
	dir := t.TempDir()
	a, err := identity.NewAuthority("acme", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, data []byte) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text := strings.NewReplacer("/etc/firebreak/tls", dir, "/etc/firebreak", dir, `token_file = ""`, `token_file = "`+dir+`/token"`, "gateway = true", "",
		"/var/lib/firebreak", dir, `dir = ""`, `dir = "`+dir+`/copies"`).
		Replace(config.Example(config.RoleRegion))
	f, err := config.Parse(config.RoleRegion, "f.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if notes, err := config.CheckOnHost(f); err != nil || len(notes) != 1 || !strings.Contains(notes[0], "region.pem") {
		t.Errorf("on another host: %q, %v", notes, err)
	}
	cert, key, err := a.Issue(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w2"}, []string{"198.51.100.1"}, 90*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	write("region.pem", cert)
	write("region.key", key)
	write("ca.pem", a.CertPEM())
	write("region-control.toml", []byte("deny_app = [\"web\"]"))
	notes, err := config.CheckOnHost(f)
	for _, want := range []string{`node "w2"`, "/token", "deny_app"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s in it", err, want)
		}
	}
	if len(notes) != 2 || !strings.Contains(notes[0], "gateway = true") || !strings.Contains(notes[1], "/copies is on the same disk as the database") {
		t.Errorf("notes %q", notes)
	}
}

func TestACertificateWithoutTheAdvertisedHostIsTold(t *testing.T) {
	dir := t.TempDir()
	a, err := identity.NewAuthority("acme", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	f, err := config.Parse(config.RoleGlobal, "f.toml", []byte(strings.NewReplacer("/etc/firebreak/tls", dir, "/etc/firebreak", dir).Replace(config.Example(config.RoleGlobal))))
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{"192.0.2.1": 0, "g1.example.net": 1} {
		cert, key, err := a.Issue(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, []string{host}, 90*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		for name, data := range map[string][]byte{"global.pem": cert, "global.key": key, "ca.pem": a.CertPEM()} {
			if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		notes, err := config.CheckOnHost(f)
		if err != nil || len(notes) != want || want > 0 && !strings.Contains(notes[0], "--host 192.0.2.1") {
			t.Errorf("certificate of %s: notes %q, %v", host, notes, err)
		}
	}
}

func TestAnEdgesHomeMustMatchItsCertificate(t *testing.T) {
	files := certtest.New(t, "acme").EdgeFiles("e1", identity.Home{Certified: true, Region: "iad"})
	for home, refused := range map[string]bool{"iad": false, "": false, "ams": true} {
		f := &config.Edge{Home: home}
		c := f.Shared()
		c.Fleet, c.Node = "acme", "e1"
		c.TLS.Cert, c.TLS.Key, c.TLS.CA = files.Cert, files.Key, files.CA
		_, err := config.CheckOnHost(f)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "is for the home iad") {
			t.Errorf("home %q: %v", home, err)
		}
	}
}

func TestATokenIsReadHoweverItWasSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	f := &config.Router{HTTP: config.Page{TokenFile: path}, Postgres: config.Postgres{TokenFile: path}}
	for data, want := range map[string]string{
		"s3cret": "s3cret", "s3cret\r\n": "s3cret", "\xff\xfes\x003\x00c\x00\r\x00\n\x00": "s3c", "\xef\xbb\xbfs3cret\n": "s3cret",
		"": "", "two words\n": "", "one\ntwo\n": "", "caf\xc3\xa9": "",
	} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := config.ReadTokens(f); got != (config.Tokens{HTTP: want, Postgres: want}) || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v; want %q", data, got, err, want)
		}
	}
}

func TestEachPortHasItsOwnTokenAndItsOwnError(t *testing.T) {
	dir := t.TempDir()
	f := &config.Region{
		Postgres:         config.Postgres{TokenFile: filepath.Join(dir, "writers")},
		PostgresReadOnly: config.ReadOnlyPostgres{TokenFile: filepath.Join(dir, "readers")},
	}
	_, err := config.ReadTokens(f)
	for _, key := range []string{"postgres.token_file", "postgres_read_only.token_file"} {
		if err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%v does not name %s", err, key)
		}
	}
	for _, name := range []string{"writers", "readers"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := config.ReadTokens(f); err != nil || got != (config.Tokens{Postgres: "writers", PostgresReadOnly: "readers"}) {
		t.Errorf("%+v, %v", got, err)
	}
}
