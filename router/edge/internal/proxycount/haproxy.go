package proxycount

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
)

// maxProcesses bounds the connections to HAProxy. Beyond it, the oldest process is no longer read.
const maxProcesses = 16

// haproxy reads the statistics socket of HAProxy. Each reload starts a process with new counters, while the
// old one finishes its requests. Only a connection that is already open reaches the old process, so the edge
// keeps one to each.
type haproxy struct {
	cfg       Config
	processes []*process // the oldest first
	asked     bool       // read has been called
	newestPID string
}

// process is the connection to one process of HAProxy.
type process struct {
	conn net.Conn
	rows map[string]haproxyRow // as of the last reading
}

func (h *haproxy) read(ctx context.Context) error {
	defer func() { h.asked = true }()
	hasCurrent := false
	h.processes = slices.DeleteFunc(h.processes, func(p *process) bool {
		info, err := p.read(ctx, h.cfg)
		stops := info["Stopping"] == "1"
		hasCurrent = hasCurrent || (err == nil && !stops)
		ended := stops && info["CurrConns"] == "0"
		if ended || err != nil {
			_ = p.conn.Close() // it keeps an old process alive
			return true
		}
		return false
	})
	if hasCurrent {
		return nil
	}
	return h.connect(ctx)
}

// connect adds the current process.
func (h *haproxy) connect(ctx context.Context) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", h.cfg.Address)
	if err != nil {
		return err
	}
	p := &process{conn: conn}
	if err := h.begin(ctx, p); err != nil {
		_ = conn.Close()
		return err
	}
	if len(h.processes) == maxProcesses {
		_ = h.processes[0].conn.Close()
		h.processes = h.processes[1:]
	}
	h.processes = append(h.processes, p)
	return nil
}

// begin makes the first reading on a connection.
func (h *haproxy) begin(ctx context.Context, p *process) error {
	if _, err := p.ask(ctx, "prompt"); err != nil { // otherwise HAProxy hangs up after one answer
		return err
	}
	info, err := p.info(ctx)
	if err != nil {
		return err
	}
	cfg := h.cfg
	if !h.asked || info["Pid"] == h.newestPID {
		cfg.Count = countNothing // its counters have old requests, or ones that were passed on already
	}
	h.newestPID = info["Pid"]
	_, err = p.read(ctx, cfg)
	return err
}

func (h *haproxy) close() {
	for _, p := range h.processes {
		_ = p.conn.Close()
	}
}

// read passes on the new requests of the process, and returns its state just before.
func (p *process) read(ctx context.Context, cfg Config) (info map[string]string, err error) {
	if info, err = p.info(ctx); err != nil {
		return nil, err
	}
	table, err := p.ask(ctx, "show stat -1 6 -1") // all backends and their servers
	if err != nil {
		return nil, err
	}
	p.rows = countHAProxy(cfg, p.rows, table)
	return info, nil
}

func (p *process) info(ctx context.Context) (map[string]string, error) {
	lines, err := p.ask(ctx, "show info")
	info := map[string]string{}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, ": ")
		info[key] = value
	}
	return info, err
}

// ask returns the lines of the answer to a command.
func (p *process) ask(ctx context.Context, command string) (lines []string, _ error) {
	const prompt = "> "
	defer context.AfterFunc(ctx, func() { _ = p.conn.Close() })()
	if _, err := io.WriteString(p.conn, command+"\n"); err != nil {
		return nil, err
	}
	answer := bufio.NewReaderSize(io.LimitReader(p.conn, maxAnswer), 64<<10)
	for len(lines) < maxSeries {
		if start, _ := answer.Peek(len(prompt)); string(start) == prompt {
			return lines, nil
		}
		line, err := answer.ReadString('\n')
		if err != nil {
			return nil, err
		}
		lines = append(lines, strings.TrimSpace(line))
	}
	return nil, errors.New("it has too many servers")
}
