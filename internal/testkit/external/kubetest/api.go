//go:build integration

package kubetest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const apiAddress = NodeIP + ":6443"

// connect reads the administrator's credentials, and opens the port of Server.
func (c *Cluster) connect() error {
	c.CAFile = c.Path("/run/lab/api.crt")
	ca, caErr := os.ReadFile(c.CAFile)
	token, err := os.ReadFile(c.Path("/run/lab/token"))
	if err := errors.Join(caErr, err); err != nil {
		return err
	}
	c.Token = strings.TrimSpace(string(token))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: c.Node.Dial, TLSClientConfig: &tls.Config{RootCAs: roots}}}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	c.Server = "https://" + listener.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	var relays sync.WaitGroup
	relays.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			relays.Go(func() { c.relay(ctx, conn) })
		}
	})
	c.closers = append(c.closers, relays.Wait, cancel, func() { _ = listener.Close() }, c.client.CloseIdleConnections)
	return nil
}

// relay connects a client to the API server, until either closes or ctx ends.
func (c *Cluster) relay(ctx context.Context, client net.Conn) {
	var upload sync.WaitGroup
	defer upload.Wait()
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	server, err := c.Node.Dial(ctx, "tcp", apiAddress)
	if err != nil {
		return
	}
	upload.Go(func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	})
	_, _ = io.Copy(client, server)
}

// Call sends JSON to the API server as the administrator, and decodes the answer into result, unless
// that is nil. A PATCH is a merge patch. A call costs far less than a start of kubectl.
func (c *Cluster) Call(ctx context.Context, method, path, body string, result any) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+apiAddress+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.Token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, answer)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(answer, result)
}

// Env returns the variables with which a shell on a host finds kubectl and the cluster. PATH also
// gets the given directories.
func (c *Cluster) Env(path ...string) []string {
	return []string{
		"PATH=" + strings.Join(slices.Concat(path, []string{tools() + "/conda/bin", os.Getenv("PATH")}), ":"),
		"KUBECONFIG=" + c.Path("/run/lab/kubeconfig"),
		"KUBECACHEDIR=" + os.DevNull,
	}
}

// Kubectl runs kubectl as the administrator, and returns its trimmed output. It sees the test's files.
func (c *Cluster) Kubectl(ctx context.Context, stdin string, args ...string) (string, error) {
	words := slices.Concat(c.Node.Prefix(), []string{"kubectl"}, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = c.Env()
	cmd.Stdin = strings.NewReader(stdin)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := output(cmd)
	if err != nil {
		err = fmt.Errorf("kubectl %s: %w", strings.Join(args, " "), err)
	}
	return out, err
}

// Signal sends a signal to the first process of a container.
func (c *Cluster) Signal(ctx context.Context, namespace, pod, container string, signal syscall.Signal) error {
	var answer struct {
		Status struct {
			ContainerStatuses, InitContainerStatuses []struct{ Name, ContainerID string }
		}
	}
	if err := c.Call(ctx, http.MethodGet, "/api/v1/namespaces/"+namespace+"/pods/"+pod, "", &answer); err != nil {
		return err
	}
	for _, status := range slices.Concat(answer.Status.ContainerStatuses, answer.Status.InitContainerStatuses) {
		if status.Name == container {
			id := strings.TrimPrefix(status.ContainerID, "containerd://")
			return c.step(ctx, "ctr", "--namespace", "k8s.io", "tasks", "kill", "--signal", fmt.Sprint(int(signal)), id)
		}
	}
	return fmt.Errorf("pod %s has no container %s", pod, container)
}
