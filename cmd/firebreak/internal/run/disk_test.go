package run_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// TestMain also runs the binary as firebreak: the tests start it as a separate
// process, and a node starts it to make checkpoints.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		code := firebreak(ctx, os.Stdin, os.Stdout, os.Stderr, os.Args[1:]...)
		stop()
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func firebreak(ctx context.Context, in io.Reader, out, errs io.Writer, args ...string) int {
	return cli.Main(ctx, cli.Config{
		Args: args, In: in, Out: out, Err: errs, Version: "test",
		Extra: []*cobra.Command{run.Command("test"), checkpointcmd.Command()},
	})
}

// nodeProcess is a region node that runs as a separate process.
type nodeProcess struct {
	t      *testing.T
	cmd    *exec.Cmd
	socket string
	errs   *logs
	ended  chan struct{}
}

// region writes the configuration of a region's only node.
func (h *host) region(name, more string) (file, data, socket string) {
	h.t.Helper()
	cert, key, err := h.ca.Issue(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: name}, nil, time.Hour)
	if err != nil {
		h.t.Fatal(err)
	}
	short := shortdir.New(h.t)
	data, socket = filepath.Join(h.dir, name), filepath.Join(short, "s")
	return h.write(name+".toml", fmt.Sprintf(`fleet = "acme"
node = %q
region = "iad"
generation = "1-0123456789abcdef"
data = %q
socket = %q
[gossip]
listen = "127.0.0.1:0"
[grpc]
listen = "127.0.0.1:0"
[tls]
cert = %q
key = %q
ca = %q
%s`, name, data, socket, h.write(name+".pem", string(cert)), h.write(name+".key", string(key)), filepath.Join(h.dir, "ca.pem"), more)), data, socket
}

func startNode(t *testing.T, file, socket string, env ...string) *nodeProcess {
	t.Helper()
	return startProgram(t, os.Args[0], file, socket, env...)
}

func startProgram(t *testing.T, program, file, socket string, env ...string) *nodeProcess {
	t.Helper()
	n := &nodeProcess{t: t, cmd: exec.Command(program, "run", "--role", "region", "-c", file), socket: socket, errs: &logs{}, ended: make(chan struct{})}
	n.cmd.Env = append(os.Environ(), env...)
	n.cmd.Stdout, n.cmd.Stderr = n.errs, n.errs
	if err := n.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = n.cmd.Wait(); close(n.ended) }()
	t.Cleanup(func() { _ = n.cmd.Process.Kill(); <-n.ended })
	return n
}

// call runs a command against the node's socket.
func (n *nodeProcess) call(args ...string) (string, int) {
	var out, errs bytes.Buffer
	code := firebreak(context.Background(), strings.NewReader(""), &out, &errs, append(args, "--socket", n.socket, "--timeout", "20s", "-o", "json")...)
	return out.String() + errs.String(), code
}

func (n *nodeProcess) eventually(what string, look func() bool) {
	n.t.Helper()
	deadline, tick := time.After(time.Minute), time.NewTicker(50*time.Millisecond)
	defer tick.Stop()
	for !look() {
		select {
		case <-deadline:
			n.t.Fatalf("not within a minute: %s\n%s", what, n.errs)
		case <-tick.C:
		}
	}
}

func (n *nodeProcess) publish(id string) bool {
	_, code := n.call("machine", "publish", id, "--app", "web")
	return code == 0
}

func (n *nodeProcess) stop() {
	n.t.Helper()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		n.t.Fatal(err)
	}
	<-n.ended
	if code := n.cmd.ProcessState.ExitCode(); code != 0 {
		n.t.Errorf("exit %d after SIGTERM:\n%s", code, n.errs)
	}
}

// A node copies its database as configured. The copy is listed, verified, and
// restored for another node, which refuses it without the restore. Each
// incarnation of a node has its own chain of copies, so a second restore does
// not lose what the first one restored.
func TestRegionNodeIsRestoredFromItsCheckpoints(t *testing.T) {
	h := newHost(t)
	copies := filepath.Join(h.dir, "copies")
	file, data, socket := h.region("w1", fmt.Sprintf("[checkpoint]\ndir = %q\n", copies))
	withSchema(h, file, "CREATE TABLE flags (id TEXT NOT NULL PRIMARY KEY, v TEXT);")
	n := startNode(t, file, socket)
	n.eventually("the node takes a machine", func() bool { return n.publish("m1") })
	command := func(args ...string) (string, int) {
		var out, errs bytes.Buffer
		cmd := exec.Command(os.Args[0], append([]string{"checkpoint"}, args...)...)
		cmd.Stdout, cmd.Stderr = &out, &errs
		err := cmd.Run()
		if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
			t.Fatal(err)
		}
		return out.String() + errs.String(), cmd.ProcessState.ExitCode()
	}
	n.eventually("there is a copy", func() bool {
		out, code := command("list", "--dir", copies, "-o", "json")
		var l struct{ Checkpoints []struct{ Node string } }
		return code == 0 && json.Unmarshal([]byte(out), &l) == nil && len(l.Checkpoints) == 1 && l.Checkpoints[0].Node == "w1"
	})
	plain := filepath.Join(h.dir, "plain.db")
	if out, code := command("create", "--database", filepath.Join(data, "node.db"), "--to", plain); code != 0 {
		t.Errorf("create: exit %d: %s", code, out)
	}
	n.publish("m2")
	n.stop()
	if out, code := command("verify", "--dir", copies, "--node", "w1"); code != 0 || !strings.Contains(out, "intact: fleet acme, region/iad, node w1") || strings.Contains(out, "not read") {
		t.Errorf("verify: exit %d: %s", code, out)
	}
	if out, code := command("restore", "--dir", copies, "--node", "w9", "--to", filepath.Join(h.dir, "x")); code != 3 {
		t.Errorf("restore of a node without copies: exit %d: %s", code, out)
	}
	if out, code := command("restore", "--dir", copies, "--node", "w1", "--at", "2020-01-01T00:00:00Z", "--to", filepath.Join(h.dir, "x")); code != 3 {
		t.Errorf("restore to before the first: exit %d: %s", code, out)
	}

	file2, data2, socket2 := h.region("w2", "")
	if err := os.MkdirAll(data2, 0o700); err != nil {
		t.Fatal(err)
	}
	restored := filepath.Join(data2, "node.db")
	if err := os.Rename(plain, restored); err != nil {
		t.Fatal(err)
	}
	foreign := startNode(t, file2, socket2)
	<-foreign.ended
	if code := foreign.cmd.ProcessState.ExitCode(); code != 78 || !strings.Contains(foreign.errs.String(), `node "w1", not "w2"`) {
		t.Errorf("a file of w1, run by w2: exit %d:\n%s", code, foreign.errs)
	}
	if err := os.Remove(restored); err != nil {
		t.Fatal(err)
	}
	if out, code := command("restore", "--dir", copies, "--node", "w1", "--as", "w2", "--to", restored); code != 0 {
		t.Fatalf("restore: exit %d: %s", code, out)
	}
	n2 := startNode(t, file2, socket2)
	n2.eventually("w2 has what w1 had", func() bool {
		out, code := n2.call("machine", "list")
		return code == 0 && strings.Contains(out, `"m1"`) && strings.Contains(out, `"m2"`)
	})
	if !n2.publish("own") {
		t.Error("w2 takes no machine")
	}
	n2.stop()
}
