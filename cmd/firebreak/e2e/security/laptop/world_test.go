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
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// user types lines into a shell on a host. Its files and contexts are in the host's directory.
type user struct{ *harness.Host }

// world has a fleet of two hosts, and a laptop that reaches only the router's port.
type world struct {
	*harness.Fleet
	admin, node user
	laptop      *wan.Host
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
	w := &world{Fleet: harness.New(t)}
	w.admin = w.addUser(must(lan.Sites[0].AddHost()), "global-1")
	w.node = w.addUser(must(lan.Sites[0].AddHost()), "iad-1")
	w.laptop = must(lan.Sites[0].AddHost())
	w.admin.Init(t)
	w.node.Join(t, w.admin.Token(t, "--region", "iad"))
	w.admin.AwaitReady(t, "router")
	w.AwaitSeen(t, w.admin.Host, w.node.Host)
	w.admin.Observe(t, "iad-1", "status")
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

func (w *world) addUser(network *wan.Host, name string) user {
	h := w.AddHostIn(network, name, network.IP)
	h.Home = h.Dir
	check(os.Mkdir(h.Dir, 0o700))
	return user{h}
}

func (w *world) colleague(name string) user { return w.addUser(w.laptop, name) }

func (w *world) authority() string { return w.admin.Path("authority") }

// command runs a line in a shell, with or without its first word "firebreak".
func (u user) command(line string) *exec.Cmd {
	cmd := u.Exec("sh", "-c", `exec "$0" `+strings.TrimPrefix(line, "firebreak "), u.Program)
	cmd.Dir = u.Dir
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

// awaitFailure repeats a command that only reads, until run would accept it.
func (u user) awaitFailure(t *testing.T, code int, line string, texts ...string) {
	t.Helper()
	harness.AwaitCommands(t, line, func() error {
		_, err := u.try(t, code, line, texts)
		return err
	})
}

// certificate returns the certificate of the user's context.
func (u user) certificate(t *testing.T) *identity.Source {
	t.Setenv("XDG_CONFIG_HOME", u.Dir)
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
