//go:build integration

package laptop

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/wan"
)

var poll = exectest.Poll{Within: 2 * time.Minute, Every: 300 * time.Millisecond}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// user runs commands on a host, with files and contexts in one directory.
type user struct {
	*wan.Host
	program, dir string
}

// world has a fleet of two hosts, and a laptop that reaches only the router's port.
type world struct {
	admin, node user
	laptop      *wan.Host
	router      *exectest.Process
}

func newWorld(t *testing.T) *world {
	need.Root(t, "make network namespaces")
	need.Program(t, "ip")
	need.Program(t, "nsenter")
	lan, err := wan.Open(1, 0)
	if err != nil {
		need.Missing(t, "network namespaces with a TUN device: %v", err)
	}
	t.Cleanup(lan.Close)
	program := must(gobuild.Program(t.Context(), "cmd/firebreak"))
	add := func() user {
		dir := must(os.MkdirTemp("", "laptop")) // t.TempDir is too long for a socket
		t.Cleanup(func() { os.RemoveAll(dir) })
		return user{must(lan.Sites[0].AddHost()), program, dir}
	}
	w := &world{admin: add(), node: add(), laptop: add().Host}
	w.admin.run(t, 0, "init --fleet acme --name global-1 --dir "+w.admin.dir)
	w.admin.startRole(t, "global")
	w.router = w.admin.startRole(t, "router")
	w.node.run(t, 0, w.admin.await(t, 0, "token create --region iad")+" --name iad-1 --dir "+w.node.dir)
	w.node.startRole(t, "region")
	w.admin.await(t, 0, "status", "iad-1")
	w.openOnePort(t)
	return w
}

// openOnePort takes the laptop off the network, and forwards only the router's address.
func (w *world) openOnePort(t *testing.T) {
	check(w.laptop.Configure("address flush dev eth0", "address add "+w.admin.IP+"/32 dev lo"))
	address := w.admin.IP + ":7601"
	listener := must(w.laptop.Listen(address))
	t.Cleanup(func() { listener.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.(*net.TCPConn).CloseWrite()
	}
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer in.Close()
				if out, err := w.admin.Dial(t.Context(), "tcp", address); err == nil {
					defer out.Close()
					var both sync.WaitGroup
					both.Go(func() { pass(out, in) })
					pass(in, out)
					both.Wait()
				}
			}()
		}
	}()
}

func (w *world) colleague(t *testing.T) user { return user{w.laptop, w.admin.program, t.TempDir()} }

func (w *world) authority() string { return filepath.Join(w.admin.dir, "authority") }

// command runs a line in a shell, with or without its first word "firebreak".
func (u user) command(line string) *exec.Cmd {
	cmd := u.Command("sh", "-c", `exec "$0" `+strings.TrimPrefix(line, "firebreak "), u.program)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+u.dir, "XDG_STATE_HOME="+u.dir)
	cmd.Dir = u.dir
	return cmd
}

func (u user) try(t *testing.T, code int, line string, texts []string) (string, error) {
	r := exectest.Run(t, u.command(line))
	if r.Code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.Out+r.Err, text) }) {
		return "", fmt.Errorf("%s: %v\nwant exit code %d and %q", line, r, code, texts)
	}
	if code != 0 {
		return strings.TrimSpace(r.Err), nil
	}
	return strings.TrimSpace(r.Out), nil
}

// run checks the exit code and the output of a command. It returns the output, or the error of a failure.
func (u user) run(t *testing.T, code int, line string, texts ...string) string {
	t.Helper()
	out, err := u.try(t, code, line, texts)
	if err != nil {
		t.Error(err)
	}
	return out
}

// await repeats a command until run would accept it.
func (u user) await(t *testing.T, code int, line string, texts ...string) (out string) {
	t.Helper()
	poll.Until(t, line, func() (err error) {
		out, err = u.try(t, code, line, texts)
		return err
	})
	return out
}

func (u user) start(t *testing.T, line string) *exectest.Process {
	p := &exectest.Process{Log: filepath.Join(t.TempDir(), "log")}
	check(p.Start(u.command(line)))
	t.Cleanup(p.Kill)
	return p
}

func (u user) startRole(t *testing.T, role string) *exectest.Process {
	return u.start(t, "run --role "+role+" -c "+filepath.Join(u.dir, role+".toml"))
}

// certificate returns the certificate of the user's context.
func (u user) certificate(t *testing.T) *identity.Source {
	t.Setenv("XDG_CONFIG_HOME", u.dir)
	s := must(client.ReadContexts()).Contexts["acme"]
	return must(identity.Load(identity.Files{Cert: s.Cert, Key: s.Key, CA: s.CA}))
}

// age replaces a user's certificate with one of the same lifetime that is older by some days.
func (w *world) age(t *testing.T, u user, days int) {
	source := u.certificate(t)
	chain, _ := source.Chain()
	ca := must(identity.LoadAuthority(w.authority()))
	parent := ca.Certificate()
	var signer any = ca.Signer()
	var rest []*x509.Certificate
	if len(chain) > 1 {
		text := must(must(ca.NewIssuer(time.Now())).Encode())
		pair := must(tls.X509KeyPair(text, text))
		parent = pair.Leaf
		signer = pair.PrivateKey
		rest = append(rest, parent)
	}
	old := *chain[0]
	old.NotBefore = old.NotBefore.AddDate(0, 0, -days)
	old.NotAfter = old.NotAfter.AddDate(0, 0, -days)
	key := must(identity.NewKey())
	der := must(x509.CreateCertificate(rand.Reader, &old, parent, must(identity.ParsePublicKey(key.Public)), signer))
	check(source.Files().Switch(key, append(must(x509.ParseCertificates(der)), rest...)))
}

// remedy returns the command that ends an error.
func remedy(text string) string { return text[max(0, strings.LastIndex(text, "firebreak ")):] }
