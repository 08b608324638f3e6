package firewall_test

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/system/firewall"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
)

// serve answers each request with a failure that repeats it, and ends a connection at the request "exit".
func serve(listener net.Listener) {
	for number := 1; ; number++ {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != "exit "; {
			if lines.Text() == "load " {
				fmt.Fprintln(conn, "ok")
			} else {
				fmt.Fprintf(conn, "failed: %s on connection %d\n", lines.Text(), number)
			}
		}
		conn.Close()
	}
}

func TestAClientKeepsItsConnectionUntilTheScriptEnds(t *testing.T) {
	dir := shortdir.New(t)
	c := firewall.Beside(dir + "/run/region.sock")
	if err := c.Ask("load"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("without a socket: got %v, want fs.ErrNotExist", err)
	}
	listener, err := net.Listen("unix", dir+"/run-firewall.sock")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go serve(listener)
	for _, step := range [][2]string{
		{"load", "<nil>"},
		{"fixed tcp/80 tcp/443", "fixed tcp/80 tcp/443 on connection 1"},
		{"exit", "the firewall's script does not answer: EOF"},
		{"edge 192.0.2.1", "edge 192.0.2.1 on connection 2"},
		{"exit", "the firewall's script does not answer: EOF"},
	} {
		words := strings.Fields(step[0])
		if got := fmt.Sprint(c.Ask(words[0], words[1:]...)); got != step[1] {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
}
