// Package peer carries the questions that the nodes of a region ask each other over the
// mesh. It has the tags of all questions, and the Handler that passes each question to
// the part of the node that answers it. A question and its answer are encoded in the
// package that asks it.
package peer

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// The first byte of a question says what is asked. Tags are part of the protocol between
// nodes: never reuse one. Replication has [runner.QuestionTag].
const (
	WaitTag       byte = 0x02 // see package barrier
	ClockTag      byte = 0x03 // see package clock
	ConnectedTag  byte = 0x04 // see package evict
	StatusTag     byte = 0x05 // see package status
	RunsTag       byte = 0x06 // see package handover/driver
	ContactTag    byte = 0x07 // see package expiry
	SilenceTag    byte = 0x08 // see package expiry
	UnwritableTag byte = 0x09 // see package unwritable
	EdgesTag      byte = 0x0a // see package edgequery
)

// AskTimeout limits the wait for the answers to one round of questions.
const AskTimeout = 2 * time.Second

// Mesh is the part of [mesh.Mesh] that lists peers and asks them.
type Mesh interface {
	Peers() []mesh.Peer
	Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error)
}

// Live lists the peers that membership considers alive.
func Live(m Mesh) (out []record.Node) {
	for _, p := range m.Peers() {
		if p.IsAlive() {
			out = append(out, p.Node)
		}
	}
	return out
}

// Client compares what this node and its peers have received. Set all fields before the
// first call. Safe for concurrent use.
type Client struct {
	Mesh   Mesh
	Runner *runner.Runner
	Store  *sqlite.DB
}

// Survey asks nodes what they have received, and waits up to AskTimeout for them.
func (c *Client) Survey(ctx context.Context, nodes []record.Node) []runner.Report {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	return c.Runner.Survey(ctx, nodes)
}

// Begun returns nil once this node may write.
func (c *Client) Begun(ctx context.Context) error { return c.Store.Begun(ctx) }

// Everywhere reports whether every live node has received this node's rows up to
// position `at`. Before it returns, this node has received everything that those nodes
// had. It fails if one of them does not answer.
func (c *Client) Everywhere(ctx context.Context, at record.Position) (bool, error) {
	everywhere := true
	for _, r := range c.Survey(ctx, Live(c.Mesh)) {
		err := r.Err
		if err == nil {
			err = c.Store.Reach(ctx, r.Have)
		}
		if err != nil {
			return false, fmt.Errorf("catch up with %s: %w", r.Node, err)
		}
		everywhere = everywhere && r.Have.ReachesPosition(at.Incarnation.Node, at)
	}
	return everywhere, nil
}
