package fleetbench

import (
	"fmt"
	"io"
	"net"

	"github.com/firebreak-dev/firebreak/internal/lab/store/plain"
)

// RunBareNode does the least that a node in Go can do for an update: it wakes for a UDP packet,
// and stores it in SQLite as one row. It prints the address of its socket, and runs until its
// process is killed.
func RunBareNode(path string, out io.Writer) error {
	db, err := plain.Open(path, plain.Config{})
	if err != nil {
		return err
	}
	if err := db.Script("CREATE TABLE items (id INTEGER PRIMARY KEY, doc BLOB)"); err != nil {
		return err
	}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	fmt.Fprintln(out, socket.LocalAddr())
	const rows = 200
	packet := make([]byte, 1200)
	for i := int64(0); ; i++ {
		n, err := socket.Read(packet)
		if err == nil {
			_, err = db.Exec("REPLACE INTO items VALUES (?, ?)", i%rows, packet[:n])
		}
		if err != nil {
			return err
		}
	}
}
