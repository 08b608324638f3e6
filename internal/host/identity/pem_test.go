package identity

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

func TestPEMIsReadHoweverItWasSaved(t *testing.T) {
	a, other := newAuthority(t, "acme"), newAuthority(t, "acme")
	cert, key := issue(t, a, nodeID, time.Hour)
	both := string(other.CertPEM()) + string(a.CertPEM())
	for name, save := range map[string]func(string) string{
		"as written": func(s string) string { return s },
		"UTF-16 of PowerShell": func(s string) string {
			out, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(s, "\n", "\r\n"))
			if err != nil {
				t.Fatal(err)
			}
			return out
		},
		"indented as in YAML":           func(s string) string { return "    " + strings.ReplaceAll(s, "\n", "\n    ") },
		"one BEGIN indented":            func(s string) string { return strings.Replace(s, begin, "  "+begin, 1) },
		"joined without a line end":     func(s string) string { return strings.ReplaceAll(s, "-----\n"+begin, "-----"+begin) },
		"joined with a mark in between": func(s string) string { return strings.ReplaceAll(s, begin, "\ufeff"+begin) },
		"with remarks":                  func(s string) string { return "Bag Attributes\n\n" + s + "\nof 2026\n" },
	} {
		f := write(t, a, cert, key)
		for path, text := range map[string]string{f.CA: both, f.Cert: string(cert), f.Key: string(key)} {
			if err := os.WriteFile(path, []byte(save(text)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s, err := Load(f)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for _, ca := range []*Authority{a, other} {
			cert, key := issue(t, ca, nodeID, time.Hour)
			peer := write(t, ca, cert, key)
			if err := os.WriteFile(peer.CA, []byte(both), 0o600); err != nil {
				t.Fatal(err)
			}
			p, err := Load(peer)
			if err != nil {
				t.Fatal(err)
			}
			everybody := func(ID) error { return nil }
			if _, clientErr, serverErr := shake(p.Client(everybody), s.Server(everybody)); clientErr != nil || serverErr != nil {
				t.Errorf("%s: a peer of one of the authorities is refused: %v, %v", name, clientErr, serverErr)
			}
		}
	}
}

func TestDamagedPEMIsRefusedWithItsLine(t *testing.T) {
	a := newAuthority(t, "acme")
	cert, key := issue(t, a, nodeID, time.Hour)
	one := string(a.CertPEM())
	lines := strings.Count(one, "\n")
	for _, c := range []struct{ name, ca, want string }{
		{"cut off", one + one[:len(one)/2], "truncated"},
		{"a block within another", one[:len(one)/2] + "\n" + one, "line 1: the PEM block that begins there has no END"},
		{"BEGIN after a key of YAML", "ca: " + one, "line 1: BEGIN must start its line"},
		{"one line", strings.ReplaceAll(one, "\n", " "), "the line breaks were lost"},
		{"of OpenSSL's own kind", one + strings.ReplaceAll(one, " CERTIFICATE", " TRUSTED CERTIFICATE"), "TRUSTED CERTIFICATE block is not supported"},
		{"letters missing", one + strings.Replace(one, "MII", "M!I", 1), "damaged"},
		{"empty", "", "it is empty"},
		{"the key's file", string(key), "found PRIVATE KEY"},
		{"binary", "\x30\x82\x01\x02\x00", "want PEM"},
	} {
		f := write(t, a, cert, key)
		if err := os.WriteFile(f.CA, []byte(c.ca), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(f); err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), f.CA) {
			t.Errorf("%s: %v, want %q (%d lines a block)", c.name, err, c.want, lines)
		}
	}
}
