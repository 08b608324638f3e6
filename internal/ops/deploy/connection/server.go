package connection

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// The states of sockets in /proc/PID/net/tcp.
const (
	established = "01"
	listening   = "0A"
)

// Server is the network namespace of another process, and the ports on which it listened when it was found.
type Server struct {
	dir   string
	ports []string
}

// ServerOf looks at a process in the directory of the proc file system. A Server that cannot be read is never finishing.
func ServerOf(proc string, pid int) Server {
	s := Server{dir: fmt.Sprint(proc, "/", pid, "/net/")}
	s.ports = s.portsIn(listening)
	return s
}

// IsFinishing reports whether the server has closed a port, and still has a connection on it.
func (s Server) IsFinishing() bool {
	open := s.portsIn(listening)
	return slices.ContainsFunc(s.portsIn(established), func(port string) bool {
		return slices.Contains(s.ports, port) && !slices.Contains(open, port)
	})
}

// portsIn returns the local ports of the sockets in a state.
func (s Server) portsIn(state string) (ports []string) {
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(s.dir + table) // the process may have ended
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) > 3 && fields[3] == state {
				_, port, _ := strings.Cut(fields[1], ":")
				ports = append(ports, port)
			}
		}
	}
	return ports
}
