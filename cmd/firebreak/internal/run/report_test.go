package run_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// unpacked returns the files of a debug archive by name.
func unpacked(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for in := tar.NewReader(z); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return out
		} else if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		out[strings.TrimPrefix(h.Name, "firebreak-debug/")] = string(data)
	}
}

// The debug archive contains everything that a node and a router report, but no
// secrets from the files next to their configuration.
func TestABundleHasEverythingButSecrets(t *testing.T) {
	h, s := newHost(t), newSupervisor(t)
	token := "0fba11ed0fba11ed0fba11ed0fba11ed"
	http := fmt.Sprintf("[http]\nlisten = \"127.0.0.1:0\"\ntoken_file = %q\n", h.write("token", token+"\n"))
	password := "5ec2e75ec2e75ec2e7"
	http += fmt.Sprintf("[postgres]\nlisten = \"127.0.0.1:0\"\ntoken_file = %q\n", h.write("password", password))
	node, _, socket := h.region("w1", http)
	address := nobody(t)
	router := h.router(routerID, filepath.Join(h.dir, "r"), address)
	text, err := os.ReadFile(router)
	if err != nil {
		t.Fatal(err)
	}
	h.write("router.toml", string(text)+http)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{}, 2)
	for role, file := range map[string]string{"region": node, "router": router} {
		go func() { play(ctx, "--role", role, "-c", file); ended <- struct{}{} }()
	}
	defer func() { cancel(); <-ended; <-ended }()
	s.expect("READY=1")
	s.expect("READY=1")

	cert, key, err := h.ca.Issue(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"}, nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	me := []string{"--cert", h.write("me.pem", string(cert)), "--key", h.write("me.key", string(key)), "--ca", filepath.Join(h.dir, "ca.pem")}
	var secrets []string
	for _, file := range []string{"w1.key", "r.key", "me.key"} {
		text, err := os.ReadFile(filepath.Join(h.dir, file))
		if err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, strings.Split(string(text), "\n")[1]) // a line of base64 in the PEM file
	}
	for name, c := range map[string]struct {
		of   string
		asks []string
		more []string
	}{
		"node":   {"region-iad-w1/", []string{"--socket", socket}, nil},
		"router": {"router-r1/", append(me, "--router", address), []string{"fleet.json", "changes.json"}},
	} {
		var out, errs bytes.Buffer
		file := filepath.Join(h.dir, name+".tar.gz")
		args := append([]string{"debug", "-o", file}, c.asks...)
		if code := firebreak(t.Context(), strings.NewReader(""), &out, &errs, args...); code != 0 {
			t.Fatalf("%s: exit %d\n%s%s", name, code, &out, &errs)
		}
		got := unpacked(t, file)
		for file, want := range map[string]string{
			"config.toml": `http.token_file = "`, "log.txt": "msg=started", "metrics.txt": "\nfirebreak_build_info", "goroutines.txt": "goroutine profile", "status.json": `"version": "test"`,
		} {
			if !strings.Contains(got[c.of+file], want) {
				t.Errorf("%s lacks %q:\n%.500s", c.of+file, want, got[c.of+file])
			}
		}
		if !regexp.MustCompile(`msg=started .* postgres=127.0.0.1:[1-9]`).MatchString(got[c.of+"log.txt"]) {
			t.Errorf("the start of the %s does not name its PostgreSQL port", name)
		}
		for _, file := range c.more {
			if !json.Valid([]byte(got[c.of+file])) {
				t.Errorf("%s%s: %.100q", c.of, file, got[c.of+file])
			}
		}
		if !strings.Contains(got["about.json"], `"missing": []`) {
			t.Errorf("about: %s", got["about.json"])
		}
		for file, text := range got {
			for _, secret := range append(secrets, token, password) {
				if strings.Contains(text, secret) || regexp.MustCompile("PRIVATE KEY").MatchString(text) {
					t.Errorf("%s has a secret", file)
				}
			}
		}
		if code := firebreak(t.Context(), strings.NewReader(""), &out, &errs, args...); code != 2 {
			t.Errorf("a file that exists: exit %d", code)
		}
	}

	file := filepath.Join(h.dir, "none.tar.gz")
	var out, errs bytes.Buffer
	code := firebreak(t.Context(), strings.NewReader(""), &out, &errs, append([]string{"debug", "-o", file, "--node", nobody(t)}, me...)...)
	if about := unpacked(t, file)["about.json"]; code != 5 || !strings.Contains(about, "connection refused") {
		t.Errorf("of a node that is down: exit %d, %s", code, about)
	}
}
