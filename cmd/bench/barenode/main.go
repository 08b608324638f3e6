// Command barenode is the least that a node in Go can do for an update: it wakes for a UDP packet,
// and stores it in SQLite as one row. The bench "node" measures it beside a real node.
//
//	barenode FILE
//
// It prints the address of its socket, and runs until it is killed.
package main

import (
	"fmt"
	"log"
	"net"
	"os"

	"github.com/firebreak-dev/firebreak/internal/lab/store/plain"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: barenode FILE")
	}
	log.Fatal(run(os.Args[1]))
}

func run(path string) error {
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
	fmt.Println(socket.LocalAddr())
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
