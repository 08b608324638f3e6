package tlscmd_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/tlscmd"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// outcome is the exit code and output of a command.
type outcome struct {
	code     int
	out, err string
}

func run(t *testing.T, args ...string) outcome {
	t.Helper()
	var out, errs bytes.Buffer
	c := tlscmd.Command()
	c.SilenceUsage = true
	c.SetArgs(args)
	c.SetOut(&out)
	c.SetErr(&errs)
	code := exit.Code(c.ExecuteContext(t.Context()))
	return outcome{code, out.String(), errs.String()}
}

func must(t *testing.T, line string) {
	t.Helper()
	if got := run(t, strings.Fields(line)...); got.code != 0 {
		t.Fatalf("%s: %v", line, got)
	}
}

func TestTLSIssuesWhatAFleetRunsOn(t *testing.T) {
	dir, out := filepath.Join(t.TempDir(), "ca"), t.TempDir()
	if got := run(t, strings.Fields("issue --role client --name c1 --dir "+dir)...); got.code != 2 || !strings.Contains(got.err, "create one with 'firebreak tls init'") {
		t.Errorf("before there is an authority: %v", got)
	}
	must(t, "init --fleet acme --dir "+dir)
	if got := run(t, "init", "--fleet", "acme", "--dir", dir); got.code != 2 {
		t.Errorf("over an authority: %v", got)
	}
	must(t, "issue --role gateway --region iad --name w1 --host 127.0.0.1 --dir "+dir+" --out "+out)
	s, err := identity.Load(identity.Files{Cert: filepath.Join(out, "w1.pem"), Key: filepath.Join(out, "w1.key"), CA: filepath.Join(out, "ca.pem")})
	if err != nil {
		t.Fatal(err)
	}
	if s.ID().String() != "spiffe://acme/region/iad/gateway/w1" {
		t.Errorf("issued %v", s.ID())
	}
	if info, err := os.Stat(filepath.Join(out, "w1.key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key's mode: %v, %v", info.Mode(), err)
	}
	for _, bad := range []string{"--role node --name w1", "--role router --region iad --name r1", "--role king --name x", "--role node --region iad --name A"} {
		if got := run(t, strings.Fields("issue --dir "+dir+" --out "+out+" "+bad)...); got.code != 2 {
			t.Errorf("%s: %v", bad, got)
		}
	}
	for _, host := range []string{"192.0.2.1:7601", "https://r.example.net", "[::1]", "192.0.2.0/24", "r1,r2.", "r1 r2"} {
		if got := run(t, append(strings.Fields("issue --role router --name r1 --dir "+dir+" --out "+out), "--host", host)...); got.code != 2 || !strings.Contains(got.err, "--host") {
			t.Errorf("a certificate that no client finds %q in: %v", host, got)
		}
	}
}

// A node may have the same name as a file of the authority.
func TestNoCertificateReplacesTheAuthority(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "ca")
	must(t, "init --fleet acme --dir "+dir)
	for _, bad := range []string{"--name ca-key", "--name ca", "--name w1 --file ca-key.pem", "--name w1 --file CA"} {
		if got := run(t, strings.Fields("issue --role node --region iad --dir "+dir+" --out "+dir+" "+bad)...); got.code != 2 || !strings.Contains(got.err, "--file") {
			t.Errorf("%s: %v", bad, got)
		}
	}
	if got := run(t, strings.Fields("issue --role node --region iad --name ca --file node.pem --dir "+dir+" --out "+dir)...); got.code != 0 || !strings.Contains(got.out, "node.pem ") {
		t.Errorf("the authority issues no more: %v", got)
	}
}

func TestTLSRenewAsksForNothingTheCertificateSays(t *testing.T) {
	dir, out := filepath.Join(t.TempDir(), "ca"), t.TempDir()
	must(t, "init --fleet acme --dir "+dir)
	must(t, "issue --role node --region iad --name w1 --host db.example.com,192.0.2.1 --ttl 1m --file region --dir "+dir+" --out "+out)
	f := identity.Files{Cert: filepath.Join(out, "region.pem"), Key: filepath.Join(out, "region.key"), CA: filepath.Join(out, "ca.pem")}
	if err := os.Chmod(f.Key, 0o640); err != nil { // readable by the node's group
		t.Fatal(err)
	}
	old, err := identity.Load(f)
	if err != nil {
		t.Fatal(err)
	}
	if alarms := alarm.OfCertificate(old.Facts(""), time.Now()); len(alarms) != 1 {
		t.Errorf("alarms of a certificate that ends: %q", alarms)
	}
	if got := run(t, "renew", f.Cert, "--dir", dir, "--ttl", "90d"); got.code != 0 {
		t.Fatal(got)
	}
	s, err := identity.Load(f)
	if err != nil {
		t.Fatal(err)
	}
	alarms := alarm.OfCertificate(s.Facts(""), time.Now())
	if s.ID() != old.ID() || len(alarms) > 0 || time.Until(s.NotAfter()) < 89*24*time.Hour {
		t.Errorf("renewed: %v until %v, alarms %q", s.ID(), s.NotAfter(), alarms)
	}
	cert, err := s.Public().GetCertificate(nil)
	if err != nil || !slices.Equal(cert.Leaf.DNSNames, []string{"db.example.com"}) || len(cert.Leaf.IPAddresses) != 1 {
		t.Errorf("hosts %v %v, %v", cert.Leaf.DNSNames, cert.Leaf.IPAddresses, err)
	}
	if info, err := os.Stat(f.Key); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the key's mode is %v, %v: its node can no longer read it", info.Mode(), err)
	}
	next := filepath.Join(t.TempDir(), "next")
	must(t, "init --fleet acme --dir "+next)
	if got := run(t, "renew", f.Cert, "--dir", next); got.code != 2 || !strings.Contains(got.err, "does not contain this CA") {
		t.Errorf("of an authority that the node does not know: %v", got)
	}
	if err := os.Rename(f.Key, f.Key+".elsewhere"); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "renew", f.Cert, "--dir", dir); got.code != 2 {
		t.Errorf("without its key: %v", got)
	}
}

// While one authority replaces another, nodes must accept certificates of both.
func TestTLSIssueKeepsOtherAuthorities(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	for _, ca := range []string{"old", "next"} {
		ca = filepath.Join(dir, ca)
		must(t, "init --fleet acme --dir "+ca)
		for range 2 { // the second time must not add it again
			must(t, "issue --role router --name "+filepath.Base(ca)+" --dir "+ca+" --out "+out)
		}
	}
	for _, name := range []string{"old", "next"} {
		if _, err := identity.Load(identity.Files{Cert: filepath.Join(out, name+".pem"), Key: filepath.Join(out, name+".key"), CA: filepath.Join(out, "ca.pem")}); err != nil {
			t.Error(err)
		}
	}
	data, err := os.ReadFile(filepath.Join(out, "ca.pem"))
	if n := strings.Count(string(data), "BEGIN"); err != nil || n != 2 {
		t.Errorf("%d authorities, %v", n, err)
	}
}

func TestTLSIssueSaysWhenNoHostIsNamed(t *testing.T) {
	dir, out := filepath.Join(t.TempDir(), "ca"), t.TempDir()
	must(t, "init --fleet acme --dir "+dir)
	for args, told := range map[string]bool{
		"--role global --name g1":                    true,
		"--role global --name g1 --host g1.acme.net": false,
		"--role operator --name me":                  false, // operators and clients need no host names
	} {
		got := run(t, strings.Fields("issue "+args+" --dir "+dir+" --out "+out)...)
		if got.code != 0 || strings.Contains(got.err, "without --host") != told {
			t.Errorf("%s: %v", args, got)
		}
	}
}
