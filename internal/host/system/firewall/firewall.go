// Package firewall sends requests to the script deploy/systemd/firewall, which keeps strangers away from the
// ports of containers. The script lists the requests. It saves its rules, so they hold without any of our processes.
package firewall

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// The package's script, and the directory in which it saves its rules.
const (
	Script = "/usr/lib/firebreak/firewall"
	Saved  = "/var/lib/firebreak-firewall"
)

const answerWithin = 10 * time.Second

// Client keeps one connection, because systemd starts a unit for each. Safe for concurrent use.
type Client struct {
	socket string

	mu   sync.Mutex // held during a request, because the script answers one at a time
	conn net.Conn   // nil before the first request, and after a failure
}

// Beside returns a client for the firewall that belongs to a node's socket. So only the package's node, whose
// socket is in /run/firebreak, changes the host's firewall.
func Beside(nodeSocket string) *Client {
	return &Client{socket: filepath.Dir(nodeSocket) + "-firewall.sock"}
}

// Ask sends one request, and waits for its answer. The error is fs.ErrNotExist if the host has no firewall.
func (c *Client) Ask(verb string, words ...string) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		if c.conn, err = net.DialTimeout("unix", c.socket, answerWithin); err != nil {
			return err
		}
	}
	answer, err := exchange(c.conn, verb+" "+strings.Join(words, " "))
	if err != nil {
		c.conn.Close()
		c.conn = nil
		return fmt.Errorf("the firewall's script does not answer: %w", err)
	}
	if answer != "ok" {
		return errors.New(strings.TrimPrefix(answer, "failed: "))
	}
	return nil
}

func exchange(conn net.Conn, request string) (answer string, _ error) {
	_ = conn.SetDeadline(time.Now().Add(answerWithin)) // if it fails, so does the write
	if _, err := fmt.Fprintln(conn, request); err != nil {
		return "", err
	}
	answer, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(answer), err
}
