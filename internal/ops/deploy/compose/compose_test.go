package compose

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// recorder answers each command with a text, and notes the requests to the API.
type recorder struct {
	answer string
	sent   []string
}

func (r *recorder) Run(context.Context, Command) ([]byte, error) { return []byte(r.answer), nil }

func (r *recorder) Send(_ context.Context, method, path string, body []byte) error {
	r.sent = append(r.sent, method+" "+path+" "+string(body))
	return nil
}

const inspected = `{"Id": "0123456789abcdef", "Name": "/shop-web-1", "Image": "sha256:old",
	"Config": {"Hostname": "0123456789ab", "Image": "shop-web", "Labels": {"com.docker.compose.container-number": "1"}},
	"HostConfig": {"NetworkMode": "front", "Memory": 9007199254740993},
	"NetworkSettings": {"Networks": {
		"front": {"Aliases": ["shop-web-1", "web", "0123456789ab"], "IPAddress": "172.18.0.2", "MacAddress": "02:42:ac:12:00:02"},
		"back": {"Aliases": ["store"]}}}}`

func TestARecreatedContainerHasTheSettingsButNotTheIdentity(t *testing.T) {
	k := Kept{Name: "kept", Service: "web"}
	for imageOfTag, wantImage := range map[string]string{"sha256:old": "shop-web", "sha256:new": k.tag()} {
		docker := &recorder{answer: imageOfTag}
		var running Container
		running.Config.Labels = map[string]string{numberLabel: "4"}
		p := &Project{Name: "shop", docker: docker}
		if err := p.Recreate(t.Context(), k, Release{Container: json.RawMessage(inspected), Copies: 1}, Containers{running}); err != nil {
			t.Fatal(err)
		}
		const rest = `,"Links":null,"DriverOpts":null,"GwPriority":0}`
		want := []string{
			`POST /containers/create?name=shop-web-5 {"HostConfig":{"Memory":9007199254740993,"NetworkMode":"front"},"Image":"` + wantImage +
				`","Labels":{"com.docker.compose.container-number":"5"},"NetworkingConfig":{"EndpointsConfig":{"front":{"Aliases":["web"]` + rest + `}}}`,
			`POST /networks/back/connect {"Container":"shop-web-5","EndpointConfig":{"Aliases":["store"]` + rest + `}`,
		}
		if diff := cmp.Diff(want, docker.sent); diff != "" {
			t.Errorf("sent (-want +got):\n%s", diff)
		}
	}
}

func TestAnUnchangedVolumeIsAcceptedWithItsDefaultDriver(t *testing.T) {
	raw := json.RawMessage("{\n  \"name\": \"shop_data\"\n}")
	// printf '{"name":"shop_data","driver":"local"}' | sha256sum
	v := resource{Labels: map[string]string{hashLabel: "4e9994dd3f18d2005754ebe423d777f4baca4d40768dce9f0f672cc616414856"}}
	if !v.differs(raw) || v.differs(definitionOf(raw).withDriver(raw)) {
		t.Error("only the definition with the driver should match")
	}
}

func TestOnlyAWritableDirectoryMayHoldADatabase(t *testing.T) {
	for m, want := range map[mount]bool{
		{Type: "volume", RW: true}:                      true,
		{Type: "volume"}:                                false,
		{Type: "tmpfs", RW: true}:                       false,
		{Type: "bind", RW: true, Source: t.TempDir()}:   true,
		{Type: "bind", RW: true, Source: "/unreadable"}: true,
		{Type: "bind", RW: true, Source: os.DevNull}:    false,
	} {
		m.Destination = "/data"
		if got := (Container{Mounts: []mount{m}}).DataDir() != ""; got != want {
			t.Errorf("%+v: got %v", m, got)
		}
	}
}

func TestAContainerHasAPortIfTheWorkerCanPublishOne(t *testing.T) {
	const published = `"HostConfig": {"PortBindings": {"80/tcp": [{"HostIp": ""}]}}`
	for keys, want := range map[string]bool{
		published: true,
		published + `, "Config": {"Labels": {"firebreak.enable": "false"}}`:                 false,
		`"HostConfig": {"PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1"}]}}`:             false,
		`"Config": {"ExposedPorts": {"80/tcp": {}}}`:                                        false,
		`"Config": {"ExposedPorts": {"80/tcp": {}}, "Labels": {"firebreak.app": "direct"}}`: true,
	} {
		var c Container
		if err := json.Unmarshal([]byte("{"+keys+"}"), &c); err != nil || c.HasPort() != want {
			t.Errorf("%s: want %v, got the error %v", keys, want, err)
		}
	}
}

type closed struct{}

func (closed) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestTheDockerCommandMustReachThisHost(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := FindLocal(t.Context()); err == nil || !strings.Contains(err.Error(), "on a worker with Docker") {
		t.Errorf("without docker: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\necho ${DOCKER_HOST:-unix:///docker.sock}\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOCKER_HOST", "ssh://other")
	if _, err := FindLocal(t.Context()); err == nil || !strings.Contains(err.Error(), "unset DOCKER_HOST") {
		t.Errorf("with another host: %v", err)
	}
	t.Setenv("DOCKER_HOST", "")
	docker, err := FindLocal(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := docker.Run(t.Context(), Command{Args: []string{"pull"}, Show: closed{}}); err != nil {
		t.Errorf("a lost terminal fails the command: %v", err)
	}
}

func FuzzAnyOutputOfDockerIsReadWithoutAPanic(f *testing.F) {
	f.Add(inspected)
	f.Add(`{"name": "shop", "services": {"a": {"depends_on": {"a": {}}, "networks": {"n": null}, "volumes": [{"type": "volume", "source": "v"}]}}}`)
	f.Fuzz(func(t *testing.T, out string) {
		docker := &recorder{answer: out}
		p, err := Load(t.Context(), docker, io.Discard, nil)
		if err == nil {
			if p.Name == "" {
				t.Error("the project has no name")
			}
			docker.answer = ""
			for name, s := range p.Services {
				_ = errors.Join(p.Obstacle(s), p.CheckResources(t.Context(), p.InOrder([]string{name}), nil))
			}
		}
		p = &Project{docker: docker}
		_ = p.Recreate(t.Context(), Kept{}, Release{Container: json.RawMessage(out), Copies: 1}, nil)
	})
}
