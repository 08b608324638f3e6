package consulnomad

import (
	"fmt"
	"strings"
	"testing"
)

func TestTagsAndMetaSetTheSameKeys(t *testing.T) {
	m := convert(t, new(Converter), Registration{
		ID: "a", Ports: Port(443),
		Tags: []string{
			"blue", "firebreak.plain", "traefik.enable=false", "firebreak.route=a.example", " Firebreak.Route = b.example/API=http\n",
			"firebreak.protocol.http=https", "firebreak.weight=2", "firebreak.check.header.Token=secret", "firebreak.rout=x",
		},
		Meta: map[string]string{"firebreak-route": "${unknown}", "firebreak-route-http": "c.example", "firebreak-weight": "3", "firebreak-check": "https:/"},
	})
	if m.Err != nil {
		t.Fatal(m.Err)
	}
	const want = "[a.example b.example/API=http ${unknown} c.example=http] [{http 443 https}] 3 [blue firebreak.plain traefik.enable=false] " +
		"Token: secret\n tag firebreak.rout: no such key: change it to firebreak.route\n"
	if got := fmt.Sprintln(m.Routes, m.Services, *m.Weight, m.Tags, m.Check.Header, m.Ignored); got != want {
		t.Errorf("got %s", got)
	}
}

func TestAPrivateRegistrationMustOptIn(t *testing.T) {
	for _, c := range []struct{ private, tag, enable, want string }{
		{"", "firebreak.enable=false", "true", "it is disabled"},
		{"", "firebreak.enabled=false", "", "change it to firebreak.enable"},
		{"mesh", "firebreak.weight=2", "", "add the tag firebreak.enable=true"},
		{"mesh", "firebreak.enable=true", "", "<nil>"},
		{"mesh", "", "true", "<nil>"},
		{"mesh", "firebreak.route=a.example", "", "<nil>"},
		{"mesh", "firebreak.route=", "", "it is disabled"},
		{"mesh", "firebreak.route=a.example", "false", "it is disabled"},
	} {
		r := Registration{ID: "a", Private: c.private, Tags: []string{c.tag}}
		if c.enable != "" {
			r.Meta = map[string]string{"firebreak-enable": c.enable}
		}
		if m := convert(t, new(Converter), r); !strings.Contains(fmt.Sprint(m.Err), c.want) {
			t.Errorf("%+v: got %v", c, m.Err)
		}
	}
}

func FuzzNoTagRunsACommand(f *testing.F) {
	f.Add("check=command:true")
	f.Add("protocol.=")
	f.Fuzz(func(t *testing.T, tag string) {
		if m := convert(t, new(Converter), Registration{ID: "a", Ports: Port(80), Tags: []string{"firebreak." + tag}}); m.Check.Command != "" {
			t.Errorf("got %+v", m)
		}
	})
}
