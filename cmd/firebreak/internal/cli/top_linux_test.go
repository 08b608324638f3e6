package cli_test

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/testkit/ptytest"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestTopLeavesTheTerminalAsItWas(t *testing.T) {
	s := newServed(t, "iad")
	comesTo(t, func(o outcome) bool { return ok(o) && strings.Contains(o.out, "Nothing needs attention.") }, words("top", s.flags...)...)
	var told overview.Fleet
	if got := run(t, "", words("top --json", s.flags...)...); json.Unmarshal([]byte(got.out), &told) != nil || told.Name != "acme" || len(told.Regions) != 1 {
		t.Errorf("as JSON: %v", got)
	}
	for name, end := range map[string]func(person *os.File, cancel func()) error{
		"q":       func(p *os.File, _ func()) error { _, err := p.WriteString("q"); return err },
		"Ctrl-C":  func(p *os.File, _ func()) error { _, err := p.WriteString("\x03"); return err },
		"SIGTERM": func(_ *os.File, cancel func()) error { cancel(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			person, terminal := ptytest.Open(t)
			before, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
			if err != nil {
				t.Fatal(err)
			}
			t.Setenv("TERM", "xterm")
			t.Setenv("NO_COLOR", "1")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			code := make(chan int, 1)
			go func() {
				code <- cli.Main(ctx, cli.Config{Args: words("top", s.flags...), In: terminal, Out: terminal, Err: t.Output(), Version: "test"})
			}()
			shown, drawn := make(chan string, 1), make(chan struct{})
			draws := sync.OnceFunc(func() { close(drawn) })
			go func() { // until the terminal is restored
				text, buf := "", make([]byte, 4096)
				for !strings.HasSuffix(text, "\x1b[?1049l") {
					n, err := person.Read(buf)
					if err != nil {
						break
					}
					if text += string(buf[:n]); strings.Contains(text, "REGION") {
						draws()
					}
				}
				shown <- text
			}()
			select {
			case <-drawn:
			case <-time.After(60 * time.Second):
				t.Fatal("nothing is drawn")
			}
			if err := end(person, cancel); err != nil {
				t.Fatal(err)
			}
			select {
			case got := <-code:
				if got != 0 {
					t.Errorf("exit %d", got)
				}
			case <-time.After(60 * time.Second):
				t.Fatal("it goes on")
			}
			after, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
			if err != nil || *after != *before {
				t.Errorf("the terminal was left with %+v, %v; it had %+v", after, err, before)
			}
			if text := <-shown; !strings.HasPrefix(text, "\x1b[?1049h") || strings.Contains(text, "\x1b[3") || !strings.Contains(text, "iad") {
				t.Errorf("shown: %q", text)
			}
		})
	}
}

func TestTopWithoutTERMPrintsPlainTextOnce(t *testing.T) {
	s := newServed(t, "iad")
	comesTo(t, func(o outcome) bool { return ok(o) && strings.Contains(o.out, "iad") }, words("top", s.flags...)...)
	t.Setenv("TERM", "")
	t.Setenv("NO_COLOR", "")
	person, terminal := ptytest.Open(t)
	shown := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(person) // ends with an error once the terminal is closed
		shown <- text
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	code := cli.Main(ctx, cli.Config{Args: words("top", s.flags...), In: terminal, Out: terminal, Err: t.Output(), Version: "test"})
	terminal.Close()
	if text := string(<-shown); code != 0 || strings.Contains(text, "\x1b") || !strings.Contains(text, "iad") {
		t.Errorf("exit %d, shown: %q", code, text)
	}
}
