//go:build integration

package sqlite_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// child is a process that serves lines.
type child struct {
	t    *testing.T
	cmd  *exec.Cmd
	in   io.WriteCloser
	next int

	mu      sync.Mutex
	answers map[string]chan string
	ended   chan struct{}
}

func startChild(t *testing.T, path string, env ...string) *child {
	t.Helper()
	c := &child{t: t, cmd: exec.Command(os.Args[0]), answers: map[string]chan string{}, ended: make(chan struct{})}
	c.cmd.Env = append(append(os.Environ(), childPath+"="+path, childKind+"=serve"), env...)
	if testing.Verbose() {
		c.cmd.Stderr = os.Stderr
	}
	var err error
	if c.in, err = c.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go c.listen(out)
	t.Cleanup(func() { c.cmd.Process.Kill(); <-c.ended })
	return c
}

func (c *child) listen(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		n, answer, _ := strings.Cut(lines.Text(), " ")
		c.mu.Lock()
		if ch := c.answers[n]; ch != nil {
			ch <- answer
		}
		c.mu.Unlock()
	}
	_ = c.cmd.Wait() // its code is looked at where it matters
	close(c.ended)
}

// begin sends a request; its answer comes on the channel.
func (c *child) begin(verb, arg string) <-chan string {
	c.t.Helper()
	c.next++
	n := fmt.Sprint(c.next)
	ch := make(chan string, 1)
	c.mu.Lock()
	c.answers[n] = ch
	c.mu.Unlock()
	if _, err := fmt.Fprintln(c.in, n, verb, arg); err != nil {
		<-c.ended // that is why, and what is told who waits for the answer
	}
	return ch
}

// ask returns the answer; empty if the process ended before.
func (c *child) ask(verb, arg string) string {
	c.t.Helper()
	ch := c.begin(verb, arg)
	select {
	case s := <-ch:
		return s
	case <-c.ended:
		return ""
	case <-time.After(2 * time.Minute):
		c.t.Fatalf("no answer to %s %s within two minutes", verb, arg)
		return ""
	}
}

// stop ends the process as SIGTERM would.
func (c *child) stop() {
	c.t.Helper()
	_ = c.in.Close()
	<-c.ended
	if code := c.cmd.ProcessState.ExitCode(); code != 0 {
		c.t.Errorf("the process ended with %d", code)
	}
}
