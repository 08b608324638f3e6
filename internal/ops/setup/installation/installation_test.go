package installation

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func open(t *testing.T) Layout {
	t.Helper()
	l, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func planOf(role config.Role, a Address) Plan {
	p := Plan{
		Role: role, Fleet: "acme", Name: "h1", Locality: "east", Address: a, Generation: "1-0123456789abcdef",
		Globals: []string{"192.0.2.1:7501"}, Routers: []string{"192.0.2.1:7601"}, Seeds: []string{"192.0.2.2:7400"},
	}
	if role == config.RoleRegion {
		p.Region = "iad"
	}
	return p
}

func draft(t *testing.T, l Layout, p Plan) (string, config.File) {
	t.Helper()
	text, f, err := l.Draft(p)
	if err == nil {
		err = l.Write(p.Role, text)
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(text), f
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestHostNameBecomesANodeName(t *testing.T) {
	for hostname, want := range map[string]string{
		"w1": "w1", "Web_01.iad.example.com": "web-01", "-a--b-": "a-b", "": "", "localhost.localdomain": "", "___": "",
		strings.Repeat("a", 62) + "-b": strings.Repeat("a", 62),
	} {
		if got, err := nameOf(hostname); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", hostname, got, err, want)
		}
	}
}

func TestAddressMustBeOneThatOthersCanDial(t *testing.T) {
	l, far, near := open(t), []string{"192.0.2.1:7501"}, []string{"127.0.0.9:7501"}
	for given, want := range map[string]string{
		"127.0.0.2": "cannot reach", "localhost": "cannot reach", "::1": "cannot reach",
		"0.0.0.0": "other hosts cannot connect", "*.example": "other hosts cannot connect", "h1:7401": "without scheme, port",
		"[]": "want a DNS name",
	} {
		_, err := l.FindAddress(t.Context(), given, far)
		wantError(t, err, want)
	}
	for given, want := range map[string]Address{
		"":              {Host: "127.0.0.1", Detected: true, Exclusive: true, Why: "this host reaches the global node 127.0.0.9:7501 from it"},
		"127.0.0.2":     {Host: "127.0.0.2", Exclusive: true},
		"[2001:DB8::1]": {Host: "2001:db8::1"},
		"h1.example":    {Host: "h1.example"},
	} {
		if got, err := l.FindAddress(t.Context(), given, near); got != want || err != nil {
			t.Errorf("%q: %+v, %v; want %+v", given, got, err, want)
		}
	}
}

func TestANewNodeIsAStandby(t *testing.T) {
	_, f := draft(t, open(t), planOf(config.RoleRegion, Address{Host: "192.0.2.7"}))
	if key := f.(*config.Region).Gateway; key != nil {
		t.Errorf("the file says gateway = %v", *key)
	}
}

func TestReaddressChangesOnlyTheAddress(t *testing.T) {
	l, role := open(t), config.RoleRegion
	text, _ := draft(t, l, planOf(role, Address{Host: "192.0.2.7", Detected: true}))
	edit := strings.NewReplacer(":7401", ":8401", "[tls]", "[log]\nlevel = 'debug' # mine\n[tls]").Replace
	if err := l.Write(role, []byte(edit(text))); err != nil {
		t.Fatal(err)
	}
	to := Address{Host: "2001:db8::8", Detected: true}
	got, _, err := l.Readdress(role, to)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := draft(t, l, planOf(role, to))
	if diff := cmp.Diff(edit(want), string(got)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAnEditedAddressDoesNotCountAsDetected(t *testing.T) {
	l, role := open(t), config.RoleRouter
	text, _ := draft(t, l, planOf(role, Address{Host: "192.0.2.7", Detected: true}))
	for text, want := range map[string]Origin{
		text:                       {Drafted: true, Detected: true},
		"locality = 'eu'\n" + text: {Drafted: true, Detected: true},
		strings.Replace(text, "192.0.2.7:", "198.51.100.7:", 1): {Drafted: true},
		config.Example(role): {},
	} {
		if err := l.Write(role, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if got := l.OriginOf(role); got != want {
			t.Errorf("%+v, want %+v:\n%s", got, want, text)
		}
	}
}

func TestPortsInUseAreNamed(t *testing.T) {
	ip := loopback.Host()
	_, f := draft(t, open(t), planOf(config.RoleRegion, Address{Host: ip, Exclusive: true}))
	if err := CheckPorts(f); err != nil {
		t.Fatal(err)
	}
	udp, err := net.ListenPacket("udp", ip+":7400")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	tcp, err := net.Listen("tcp", ip+":7403")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	wantError(t, CheckPorts(f), "UDP port 7400")
	wantError(t, CheckPorts(f), "TCP port 7403")
}

func TestDataOfAnotherNodeIsRefusedUnlessThatHasLeft(t *testing.T) {
	data := filepath.Join(t.TempDir(), "region")
	w1 := identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}
	w2 := identity.ID{Fleet: "acme", Role: identity.Node, Region: "ams", Name: "w1"}
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(data, OwnerFile), []byte(OwnerText(w1)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if moved, err := ClaimData(data, w1); moved != "" || err != nil {
		t.Errorf("its own data: %q, %v", moved, err)
	}
	_, err := ClaimData(data, w2)
	wantError(t, err, "mv "+data)
	if err := SetLeft(data, true); err != nil {
		t.Fatal(err)
	}
	if moved, err := ClaimData(data, w2); err != nil || !HasLeft(moved) || HasLeft(data) {
		t.Errorf("after it has left: %q, %v", moved, err)
	}
}

func TestUnitsCanRenewOnlyInTheirDirectory(t *testing.T) {
	l := open(t)
	unlock, err := l.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	l.Units = true
	files := l.Files(config.RoleEdge)
	if err := l.CheckWritable(config.RoleEdge, files); err != nil {
		t.Error(err)
	}
	l.Owner = &Account{UID: os.Getuid() + 1}
	wantError(t, l.CheckWritable(config.RoleEdge, files), "chown")
	l.Owner, files.CA = nil, filepath.Join(l.Config, "ca.pem")
	wantError(t, l.CheckWritable(config.RoleEdge, files), "would be unable to renew "+files.CA)
}
