package certdir

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var today = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue returns a certificate that expires in some days, and its key. Without hosts it is an authority.
func issue(t testing.TB, days int, hosts ...string) (certificate, key string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	x := &x509.Certificate{DNSNames: hosts, NotBefore: today, NotAfter: today.AddDate(0, 0, days), IsCA: hosts == nil, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, x, x, private.Public(), private)
	must(t, err)
	keyDER, err := x509.MarshalECPrivateKey(private)
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
}

func write(t *testing.T, d *Dir, name string, texts ...string) {
	path := filepath.Join(d.path, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path+".tmp", []byte(strings.Join(texts, "")), 0o600))
	must(t, os.Rename(path+".tmp", path))
}

func wantChain(t *testing.T, s *Set, host, chain string) {
	t.Helper()
	c := s.For(host)
	if c == nil || string(c.Chain) != chain {
		t.Fatalf("%s has the wrong certificate, or none; problems: %v", host, s.Problems())
	}
	_, err := tls.X509KeyPair(c.Chain, c.Key)
	must(t, err)
}

func wantProblems(t *testing.T, s *Set, want string) {
	t.Helper()
	if got := fmt.Sprint(s.Problems()); !strings.Contains(got, want) {
		t.Errorf("problems: %s; want %q", got, want)
	}
}

func TestAllCommonLayoutsAreRead(t *testing.T) {
	d := New(t.TempDir())
	authority, _ := issue(t, 90)
	pair, key := issue(t, 90, "Pair.test", "no name;")
	write(t, d, "a.crt", pair)
	write(t, d, "a.key", key)
	both, key := issue(t, 90, "both.test")
	write(t, d, "b.pem", key, authority, both)
	bot, key := issue(t, 90, "bot.test")
	write(t, d, "live/c/README", "text")
	for name, text := range map[string]string{"cert": bot, "chain": authority, "fullchain": bot + authority, "privkey": key} {
		write(t, d, "archive/c/"+name+"1.pem", text)
		must(t, os.Symlink("../../archive/c/"+name+"1.pem", filepath.Join(d.path, "live/c", name+".pem")))
	}
	s := d.Read(today)
	wantChain(t, s, "pair.test", pair)
	wantChain(t, s, "both.test", both+authority)
	wantChain(t, s, "bot.test", bot+authority)
	wantProblems(t, s, "[]")
	if len(s.All()) != 3 || len(s.All()[0].Names) != 1 || d.Read(today.Add(time.Hour)) != s {
		t.Error("want three certificates with valid names, and the same set until they change")
	}
	wantProblems(t, New("").Read(today), "[]")
}

func TestAValidCertificateWinsAndThenAnExactOne(t *testing.T) {
	d := New(t.TempDir())
	exact, key := issue(t, 10, "a.x.test")
	write(t, d, "exact.pem", exact, key)
	wildcard, key := issue(t, 20, "*.x.test")
	write(t, d, "wildcard.pem", wildcard, key)
	s := d.Read(today)
	wantChain(t, s, "a.x.test", exact)
	wantChain(t, s, "*.x.test", wildcard)
	if s.For("x.test") != nil || s.For("a.b.x.test") != nil || s.For("*.b.x.test") != nil {
		t.Error("a wildcard must stand for one label")
	}
	wantChain(t, d.Read(today.AddDate(0, 0, 15)), "a.x.test", wildcard)
	late := today.AddDate(0, 0, 25)
	wantChain(t, d.Read(late), "b.x.test", wildcard)
	wantProblems(t, d.Read(late), "renew")
	renewed, key := issue(t, 90, "*.x.test")
	write(t, d, "renewed.pem", renewed, key)
	wantProblems(t, d.Read(late), "[]")
}

func TestAHalfWrittenRenewalKeepsTheOldCertificate(t *testing.T) {
	d := New(t.TempDir())
	old, key := issue(t, 10, "a.test")
	write(t, d, "a.crt", old)
	write(t, d, "a.key", key)
	fingerprint := d.Read(today).For("a.test").Fingerprint
	renewed, key := issue(t, 90, "a.test")
	for _, step := range [][2]string{{"", "incomplete"}, {old + old[:99], "incomplete"}, {renewed, "no key fits"}} {
		write(t, d, "a.crt", step[0])
		wantChain(t, d.Read(today), "a.test", old)
		wantProblems(t, d.Read(today), step[1])
	}
	write(t, d, "a.key", key)
	wantChain(t, d.Read(today), "a.test", renewed)
	wantProblems(t, d.Read(today), "[]")
	if d.Read(today).For("a.test").Fingerprint == fingerprint {
		t.Error("the fingerprint has not changed")
	}
}

func TestASelfSignedCertificateWithoutNamesIsReported(t *testing.T) {
	d := New(t.TempDir())
	certificate, key := issue(t, 10)
	write(t, d, "a.pem", certificate, key)
	wantProblems(t, d.Read(today), "subjectAltName")
}

func FuzzParse(f *testing.F) {
	certificate, key := issue(f, 1, "a.test")
	f.Add([]byte(certificate + key))
	f.Fuzz(func(t *testing.T, data []byte) {
		file := parse(data)
		if c, _ := file.certificate("a.pem", file.keys); c != nil {
			_, err := tls.X509KeyPair(c.Chain, c.Key)
			must(t, err)
		}
	})
}

// Kubelet writes each version of a Secret into a new directory, and then replaces the link ..data.
func TestASecretVolumeServesOnlyItsCurrentVersion(t *testing.T) {
	d := New(t.TempDir())
	for _, name := range []string{"tls.crt", "tls.key"} {
		must(t, os.Symlink("..data/"+name, filepath.Join(d.path, name)))
	}
	for _, days := range []int{90, 30} {
		version := fmt.Sprint("..", days)
		chain, key := issue(t, days, "shop.test")
		write(t, d, version+"/tls.crt", chain)
		write(t, d, version+"/tls.key", key)
		must(t, os.Symlink(version, filepath.Join(d.path, "..data_tmp")))
		must(t, os.Rename(filepath.Join(d.path, "..data_tmp"), filepath.Join(d.path, "..data")))
		wantChain(t, d.Read(today), "shop.test", chain)
		wantProblems(t, d.Read(today), "[]")
	}
}
