package link

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"
)

// answerWithin bounds the wait for the answer of another process. A suspended process does not
// answer. It sends nothing either, and reads the new state first when it resumes.
const answerWithin = 2 * time.Second

// remote is a node in a process of its own. It is sent its State as JSON at every
// change, and answers with a byte once it goes by that.
type remote struct {
	links *Links
	node  Node
	conn  net.Conn

	telling    sync.WaitGroup
	turn       chan struct{} // held while a state is sent
	unanswered int           // states; guarded by turn
}

// Attach makes a node in another process follow these links until detach is called. That
// process calls Join at the other end of conn.
func (l *Links) Attach(n Node, conn net.Conn) (detach func()) {
	r := &remote{links: l, node: n, conn: conn, turn: make(chan struct{}, 1)}
	l.mu.Lock()
	l.remotes[r] = true
	l.mu.Unlock()
	r.telling.Go(r.tell)
	return func() {
		l.mu.Lock()
		delete(l.remotes, r)
		l.mu.Unlock()
		conn.Close()
		r.telling.Wait()
	}
}

// tell sends the latest state and waits until the process goes by it.
func (r *remote) tell() {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	r.links.mu.Lock()
	s := r.links.state(r.node)
	r.links.mu.Unlock()
	_ = r.conn.SetDeadline(time.Now().Add(answerWithin)) // fails if the process has gone, as what follows does
	if json.NewEncoder(r.conn).Encode(s) != nil {
		return
	}
	r.unanswered++
	answers := make([]byte, r.unanswered)
	for r.unanswered > 0 {
		n, err := r.conn.Read(answers[:r.unanswered])
		if r.unanswered -= n; err != nil {
			return
		}
	}
}

// Follower is the port of a node in this process, which goes by what the process at
// the other end of a connection says.
type Follower struct {
	*Port
	conn net.Conn
	in   *json.Decoder
}

// Join waits for the first state. The port can be used then, and follows changes while
// Run runs.
func Join(ctx context.Context, conn net.Conn) (*Follower, error) {
	f := &Follower{conn: conn, in: json.NewDecoder(conn)}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := f.next(); err != nil {
		return nil, fmt.Errorf("receive this node's simulated network settings: %w", err)
	}
	return f, nil
}

func (f *Follower) next() error {
	var s State
	if err := f.in.Decode(&s); err != nil {
		return err
	}
	if f.Port == nil {
		f.Port = newPort(s)
	} else {
		f.routes.set(s)
	}
	_, err := f.conn.Write([]byte{1})
	return err
}

// Run follows changes until ctx ends. If the other process ends, the links stay as they
// are.
func (f *Follower) Run(ctx context.Context) error {
	defer f.conn.Close()
	defer context.AfterFunc(ctx, func() { f.conn.Close() })()
	for f.next() == nil {
	}
	<-ctx.Done()
	return nil
}
