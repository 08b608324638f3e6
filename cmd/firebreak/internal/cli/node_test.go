package cli_test

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

// realNode runs commands on a real region node.
type realNode struct {
	*fleettest.Database
	t *testing.T
}

func startNode(t *testing.T) *realNode {
	t.Helper()
	return &realNode{fleettest.StartDatabase(t), t}
}

// run runs a command on the node. If the node has refused a transaction because
// it took too long, run repeats the command; nothing of that transaction was
// written.
func (n *realNode) run(stdin string, args ...string) (got outcome) {
	n.t.Helper()
	for range 5 {
		got = run(n.t, stdin, append(args, "--socket", n.Socket)...)
		if args[0] != "exec" || !strings.Contains(got.err, "over the limit of 1s") {
			break
		}
	}
	return got
}

// ok runs a command that must succeed, and returns its output.
func (n *realNode) ok(stdin string, args ...string) string {
	n.t.Helper()
	got := n.run(stdin, args...)
	if got.code != 0 {
		n.t.Fatalf("%v: %v", args, got)
	}
	return got.out
}

func (n *realNode) rows(sql string) string {
	n.t.Helper()
	return n.ok("", "sql", sql, "-o", "ndjson")
}

var eventually = fleettest.Eventually

// background is a command that runs until it is stopped.
type background struct {
	t    *testing.T
	stop func() (code int)

	mu  sync.Mutex
	out bytes.Buffer
}

func (n *realNode) background(args ...string) *background {
	ctx, cancel := context.WithCancel(context.Background())
	b, code := &background{t: n.t}, make(chan int, 1)
	go func() {
		code <- cli.Main(ctx, cli.Config{Args: append(args, "--socket", n.Socket), Out: b, Err: b, Version: "test"})
	}()
	b.stop = sync.OnceValue(func() int {
		cancel()
		return <-code
	})
	n.t.Cleanup(func() { b.stop() })
	return b
}

func (b *background) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.out.Write(p)
}

func (b *background) text() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.out.String()
}

// says waits until the command has printed a text.
func (b *background) says(want string) {
	b.t.Helper()
	eventually(b.t, "the command says "+want, func() bool { return strings.Contains(b.text(), want) })
}
