package run_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

var (
	elsewhere = regexp.MustCompile(`"(192\.0\.2|198\.51\.100|203\.0\.113)\.\d+:\d+"`) // the example addresses of the values marked EDIT
	bound     = regexp.MustCompile(`"(0\.0\.0\.0|127\.0\.0\.1):7\d\d\d"`)
	command   = regexp.MustCompile(`(?m)^#   firebreak (.*)$`)
)

// onThisHost changes an example so that it runs on this host: directories are
// below dir, ports are free ones on loopback, and the addresses of other nodes
// are unused ones.
func onThisHost(t *testing.T, dir, text string) string {
	t.Helper()
	text = elsewhere.ReplaceAllStringFunc(text, func(string) string { return strconv.Quote(nobody(t)) })
	text = bound.ReplaceAllString(text, `"127.0.0.1:0"`)
	return strings.NewReplacer("/etc/firebreak", dir, "/var/lib/firebreak", dir+"/lib", "/run/firebreak", dir).Replace(text)
}

// Every role starts with its example configuration and the certificate that the
// example's header describes. Three roles on one host do not conflict.
func TestExamplesStart(t *testing.T) {
	dir := shortdir.New(t)
	firebreak := func(args ...string) {
		t.Helper()
		var l logs
		if code := cli.Main(t.Context(), cli.Config{Args: args, In: strings.NewReader(""), Out: &l, Err: &l}); code != 0 {
			t.Fatalf("firebreak %s: exit %d\n%s", strings.Join(args, " "), code, l.String())
		}
	}
	ca := filepath.Join(dir, "ca")
	firebreak("tls", "init", "--fleet", "acme", "--dir", ca)
	for _, role := range config.Roles() {
		text := onThisHost(t, dir, config.Example(role))
		issue := command.FindStringSubmatch(text)
		if issue == nil {
			t.Fatalf("%s: the example does not say how to make its certificate", role)
		}
		firebreak(strings.Fields(strings.Replace(issue[1], "AUTHORITY", ca, 1))...)
		file := filepath.Join(dir, string(role)+".toml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, role := range config.Roles() {
		file := filepath.Join(dir, string(role)+".toml")
		firebreak("config", "check", file, "--role", string(role))
		s := newSupervisor(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan struct{})
		go func() { defer close(done); play(ctx, "--role", string(role), "-c", file) }()
		s.expect("READY=1")
		cancel()
		<-done
	}
}
