package proxycount

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/nameserver"
)

// line is what a proxy logs about one request.
type line struct {
	key, name string
	tries     []try
}

// try is one attempt to pass a request on.
type try struct {
	machine netip.AddrPort // zero if the proxy had none
	failed  bool
}

// logSource receives the lines of a proxy.
type logSource struct {
	udpSocket
	cfg   Config
	parse func([]byte) line // returns the zero line for other text
}

func openLog(cfg Config, parse func([]byte) line) (Source, error) {
	socket, err := listenUDP(cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("%w: give proxy.count a free port, and restart the edge", err)
	}
	return &logSource{udpSocket: socket, cfg: cfg, parse: parse}, nil
}

func (s *logSource) Err() error { return nil }

func (s *logSource) Run(ctx context.Context) error {
	s.receive(ctx, func(text []byte) { s.count(s.parse(text)) })
	return nil
}

func (s *logSource) count(l line) {
	if subtle.ConstantTimeCompare([]byte(l.key), []byte(s.cfg.Key)) == 0 {
		return
	}
	target, known := s.cfg.Lookup(l.name)
	if !known {
		return
	}
	for _, t := range l.tries {
		s.cfg.countAlike(target.App, t.machine, 1, t.failed)
	}
}

// withoutMachine returns the tries of a request that the proxy has answered itself. Only a 503 means that it
// had no machine. The others, such as a refused login, say nothing about the app.
func withoutMachine(status int) []try {
	if status != 503 {
		return nil
	}
	return []try{{failed: true}}
}

// parseNginx parses a syslog message that ends in "|KEY|NAME|$status|$upstream_addr|$upstream_status".
func parseNginx(text []byte) line {
	fields := strings.Split(string(text), "|")
	if len(fields) != 6 {
		return line{}
	}
	l := line{key: fields[1], name: fields[2]}
	addresses := nginxList(fields[4])
	statuses := nginxList(fields[5])
	if fields[4] == "-" || len(addresses) != len(statuses) {
		status, _ := strconv.Atoi(fields[3])
		l.tries = withoutMachine(status)
		return l
	}
	for i, address := range addresses {
		machine, _ := netip.ParseAddrPort(address) // an upstream without a usable machine logs its name
		status, err := strconv.Atoi(statuses[i])   // "-" if the client has left
		l.tries = append(l.tries, try{machine, err != nil || isError(status)})
	}
	return l
}

// nginxList splits the values of several tries. A comma separates those of one round, and a colon the rounds.
func nginxList(text string) []string {
	return strings.Split(strings.ReplaceAll(text, " : ", ", "), ", ")
}

// parseCaddy parses a line of the log in the example caddy-routes. That names the first and the last machine
// of a request, and not those between them.
func parseCaddy(text []byte) line {
	var entry struct {
		Status int    `json:"status"` // zero if the client has left
		Key    string `json:"firebreak_key"`
		Pool   string `json:"firebreak_pool"`
		Choice string `json:"firebreak_choice"` // POSITION/ADDRESS; the only machine in the line if an answer was cut off
		First  string `json:"firebreak_first"`
		Last   string `json:"firebreak_last"` // only after a retry
	}
	if json.Unmarshal(text, &entry) != nil {
		return line{}
	}
	l := line{key: entry.Key, name: strings.ToLower(entry.Pool)}
	if entry.First == "" {
		_, entry.First, _ = strings.Cut(entry.Choice, "/")
	}
	for _, address := range []string{entry.First, entry.Last} {
		if machine, err := netip.ParseAddrPort(address); err == nil {
			l.tries = append(l.tries, try{machine, true})
		} else if machine, ok := nameserver.SocketOfTarget(address); ok { // the private listener asks DNS
			l.tries = append(l.tries, try{machine, true})
		}
	}
	if len(l.tries) == 0 {
		l.tries = withoutMachine(entry.Status)
	} else {
		l.tries[len(l.tries)-1].failed = entry.Status == 0 || isError(entry.Status)
	}
	return l
}
