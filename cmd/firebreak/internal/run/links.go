package run

import (
	"context"
	"fmt"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
)

// linksFlag is the file descriptor of a socket on which `firebreak dev` sends
// the simulated network faults of a node. Only dev uses it.
const linksFlag = "links-fd"

// bugFlag is the path of a file with which `firebreak dev` simulates a bug in a
// node: see package poison. Only dev uses it.
const bugFlag = "bug-file"

// noLinks is the default of linksFlag: the node uses the network of its host.
const noLinks = -1

// joinLinks replaces the network of a node by the simulated one, if linksFlag
// is set. The returned function applies changes until its context ends.
func joinLinks(ctx context.Context, fd int, s *process) (follow func(context.Context) error, err error) {
	if fd == noLinks {
		return func(context.Context) error { return nil }, nil
	}
	unix.CloseOnExec(fd)
	file := os.NewFile(uintptr(fd), "links")
	if file == nil {
		return nil, fmt.Errorf("--%s %d: not a valid file descriptor", linksFlag, fd)
	}
	defer file.Close() // conn has its own copy of the descriptor
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, fmt.Errorf("--%s %d: %w", linksFlag, fd, err)
	}
	f, err := link.Join(ctx, conn)
	if err != nil {
		return nil, err
	}
	s.network = f.Port
	return f.Run, nil
}
