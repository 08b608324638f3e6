package docker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestAnImagesLabelsCountOnlyBesideOneOfTheContainer(t *testing.T) {
	const (
		labels  = ".app=shop .route=shop.example"
		compose = composeProject + "=blog " + composeService + "=web " + composeNumber + "=1"
	)
	for _, c := range []struct{ image, own, stored, want string }{
		{labels, "", "sha", "[] its Firebreak labels are all its image's, so they do not count: to use them, run it with the label firebreak.enable=true"},
		{labels, ".enable=true", "sha", "shop[shop.example] <nil>"},
		{labels, ".app=blog", "sha", "blog[shop.example] <nil>"},
		{labels + " .enable=true", "", "sha", "firebreak.enable=1"},
		{labels + " .enable=true", ".enable=1", "sha", "shop[shop.example] <nil>"},
		{labels, compose, "sha", "blog-web[] <nil> its Firebreak labels are all its image's"},
		{".enable=false", compose, "sha", "none"},
		{compose, "", "sha", "none"},
		{compose, "com.docker.compose.config-hash=1", "sha", "blog-web[] <nil>"},
		{labels, "", "shop/web:1.4", "do not count"},
		{labels, ".enable=true", "gone", "[] read the labels of its image"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			image := inspected(t, withLabels(strings.Fields(c.image)...))["Config"].(object)["Labels"].(object)
			f.images = map[string]object{c.stored: image}
			f.start("a", `Image="sha"`, withLabels(strings.Fields(c.image+" "+c.own)...))
			machines, err := newSource(Config{Compose: true}, &client{transport: f}).list(t.Context())
			must(t, err)
			got := "none"
			for _, m := range machines {
				got = fmt.Sprintf("%s%v %v %s", m.App, m.Routes, m.Err, m.Ignored)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestAContainerWithoutACheckMustListenFirst(t *testing.T) {
	for _, c := range []struct{ change, labels, want string }{
		{`Id="a"`, "", "http"},
		{`Id="a"`, ".check=none", ""},
		{`Id="a"`, ".check=tcp", ""},
		{`State.Health={"Status": "starting"}`, "", ""},
		{withPorts("53/udp  1"), "", ""},
		{withPorts("22/tcp  1", "90/tcp  2"), ".port.grpc=90 .route.grpc=a.example", "grpc"},
	} {
		m := machineOf(t, Config{}, c.change, withLabels(strings.Fields(".app=web "+c.labels)...))
		if m.Err != nil || m.AwaitedService != c.want {
			t.Errorf("%+v: got %q, %v", c, m.AwaitedService, m.Err)
		}
	}
}

func TestTheReleaseTellsTwoImagesOfOneTagApart(t *testing.T) {
	id := "3f2a9c1b7d4e" + strings.Repeat("0", 52)
	for name, want := range map[string]string{
		"shop:latest": "shop:latest@3f2a9c1b7d4e",
		"registry.example/shop@sha256:" + strings.Repeat("a", 64): "registry.example/shop@3f2a9c1b7d4e",
		"sha256:" + id: "3f2a9c1b7d4e",
	} {
		c := container{Image: "sha256:" + id}
		c.Config.Image = name
		if got := c.release(); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
