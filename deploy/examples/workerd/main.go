// Command workerd is an example of a worker daemon. It stores the machines of its host in a bbolt
// file, and package worker keeps its region node up to date. It reads commands from standard
// input, one per line: a machine as JSON starts it; "+" and a machine takes it over from another
// worker; "-ID" stops a machine. ">ID REGION/WORKER" lets a worker of another region take a machine
// over, and prints the epoch that this worker needs in the machine's field "above".
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"

	bolt "go.etcd.io/bbolt"

	"github.com/firebreak-dev/firebreak/region/worker"
)

var bucket = []byte("machines")

// host stores this host's machines as JSON, by id.
type host struct{ db *bolt.DB }

func main() {
	socket := flag.String("socket", worker.DefaultSocket, "path of the region node's unix socket")
	file := flag.String("db", "workerd.db", "path of this daemon's database file")
	flag.Parse()
	db, err := bolt.Open(*file, 0o600, nil)
	check(err)
	check(db.Update(func(tx *bolt.Tx) error { _, err := tx.CreateBucketIfNotExists(bucket); return err }))
	h, ctx := host{db}, context.Background()

	daemon, err := worker.New(worker.Config{
		Socket:  *socket,
		Sources: []worker.Source{{List: h.list, Stop: h.stop, Trusted: true}},
		Logger:  slog.Default(),
	})
	check(err)
	go func() { check(daemon.Run(ctx)) }()
	check(daemon.Sync(ctx)) // returns once the node has the list

	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		if id, stop := strings.CutPrefix(in.Text(), "-"); stop {
			check(h.stop(ctx, id))
		} else if move, ok := strings.CutPrefix(in.Text(), ">"); ok {
			id, to, _ := strings.Cut(move, " ")
			epoch, err := daemon.Move(ctx, id, to)
			check(err)
			fmt.Println("epoch", epoch)
		} else {
			line, takeOver := strings.CutPrefix(in.Text(), "+")
			m, err := parse([]byte(line))
			check(err)
			if takeOver { // the old copy serves until this one is listed
				_, err := daemon.TakeOver(ctx, m.Machine, m.Above)
				check(err)
			}
			// A real daemon boots the machine here.
			check(db.Update(func(tx *bolt.Tx) error { return tx.Bucket(bucket).Put([]byte(m.ID), []byte(line)) }))
		}
		check(daemon.Sync(ctx))
		if len(daemon.Problems()) == 0 { // problems go to the log
			fmt.Println("the node is up to date")
		}
	}
}

func (h host) list(context.Context) (machines []worker.Machine, err error) {
	err = h.db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(_, line []byte) error {
			m, err := parse(line)
			machines = append(machines, m.Machine)
			return err
		})
	})
	return machines, err
}

func (h host) stop(_ context.Context, id string) error {
	// A real daemon stops the machine here.
	return h.db.Update(func(tx *bolt.Tx) error { return tx.Bucket(bucket).Delete([]byte(id)) })
}

// input is a machine as a command describes it.
type input struct {
	worker.Machine
	State string // ignored: the machines of this example are always running
	Above uint64 // for a take-over from another region: the epoch that Move returned there
}

func parse(line []byte) (m input, err error) {
	err = json.Unmarshal(line, &m)
	return m, err
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
