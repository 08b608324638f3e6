//go:build integration

package routes

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func (f *front) testMissingExtension(t *testing.T) {
	r := request{host: "broken." + plain}
	samples := f.kind.Settings()
	writeFile(t, f.Routes.Settings, r.host, samples.Header)
	f.http.await(t, r, "503")
	f.awaitOldWorkers(t) // they know the route from before it had a file
	path := filepath.Join(f.Routes.Settings, r.host)
	harness.Check(t, os.Rename(path, path+"."+samples.Ext))
	harness.Check(t, oneOf("X-Setting", f.http.await(t, r, "blog").Get("X-Setting"), "yes"))
}

func (f *front) awaitOldWorkers(t *testing.T) {
	t.Helper()
	if f.kind == realproxy.Nginx {
		harness.AwaitOldWorkers(t, f.ProxyPID())
	}
}

func (f *front) testMissingChain(t *testing.T) {
	const host = "login." + plain
	dir := f.Routes.Certificates
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // of all three certificates
	harness.Check(t, err)
	issue := func(x, issuer *x509.Certificate) string {
		x.NotAfter = cmp.Or(x.NotAfter, time.Now().AddDate(0, 3, 0))
		der, err := x509.CreateCertificate(rand.Reader, x, issuer, key.Public(), key)
		harness.Check(t, err)
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	root := &x509.Certificate{Subject: pkix.Name{CommonName: "root"}, IsCA: true, BasicConstraintsValid: true}
	middle := &x509.Certificate{Subject: pkix.Name{CommonName: "middle"}, IsCA: true, BasicConstraintsValid: true}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(issue(root, root)))
	bundle := issue(middle, root)
	leaf := issue(&x509.Certificate{DNSNames: []string{host}}, middle)
	expiring := issue(&x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().AddDate(0, 0, 2)}, middle)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	harness.Check(t, err)
	writeFile(t, dir, "login.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})))
	writeFile(t, dir, "login.ca-bundle", bundle)

	writeFile(t, dir, "login.crt", expiring)
	f.https.await(t, request{host: host}, "blog")
	f.awaitWarning(t, "login.crt lacks the intermediate", true)
	f.awaitWarning(t, "login.crt expires at", true)

	writeFile(t, dir, "login.crt", leaf+bundle)
	f.awaitWarning(t, "login.crt", false)
	harness.Await(t, "a client accepts the chain", func() error {
		conn, err := tls.Dial("tcp", f.https.address, &tls.Config{ServerName: host, RootCAs: roots})
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// awaitWarning waits until 'firebreak status' has a warning with a text, or has none.
func (f *front) awaitWarning(t *testing.T, text string, want bool) {
	harness.AwaitCommands(t, fmt.Sprintf("a warning about %s: %v", text, want), func() error {
		result := exectest.Run(t, exec.CommandContext(t.Context(), f.world.binary, "status", "--json", "--dev", f.world.Dir()))
		var out struct{ Warnings json.RawMessage }
		if err := json.Unmarshal([]byte(result.Out), &out); err != nil || strings.Contains(string(out.Warnings), text) != want {
			return errors.Join(err, fmt.Errorf("warnings: %s", out.Warnings))
		}
		return nil
	})
}
