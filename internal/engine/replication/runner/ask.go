package runner

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// QuestionTag is the first byte of all questions that Answer handles.
const QuestionTag byte = 0x01

// The second byte of a question is its kind.
const (
	askHave byte = 1 // The peer's record.Received. The question has the digest of the asker's own; if they are equal, the answer omits it.
	askPage byte = 2 // One page of what the asker lacks: id and number of the page, and with the first page a store.Question.
	askSums byte = 3 // The hashes of all rows. The question has the SHA-256 of the asker's hashes; if they are equal, the answer is empty.
)

// How long to wait for an answer, by kind of question.
const (
	receivedTime = 5 * time.Second
	pageTime     = 10 * time.Second
	sumsTime     = time.Minute
)

// syncTime bounds a sync, so that a peer whose answer never ends cannot keep this node from
// asking others.
const syncTime = time.Hour

// maxCut is how many answers in a row may break off before a node applies pages as they come. On a
// link that never lasts for a whole answer, it would otherwise apply nothing.
const maxCut = 3

// Report is the answer of one peer to Survey.
type Report struct {
	Node       record.Node
	Boot, Bits uint64
	Ready      bool
	Have       record.Received // what it has received; read-only
	Err        error           // why it did not answer; nil if it did
}

var errFrozen = errors.New("outgoing replication is frozen by a kill switch")

// Answer answers a peer's question.
func (r *Runner) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	if len(question) < 2 || question[0] != QuestionTag {
		return nil, errors.New("unknown replication request")
	}
	if r.cfg.Freeze() {
		return nil, errFrozen
	}
	switch body := question[2:]; question[1] {
	case askHave:
		return r.answerHave(body), nil
	case askPage:
		page, err := r.donor.page(ctx, from.Node, body)
		return r.cfg.Packing.Answer(page), err
	case askSums:
		sums, err := r.cfg.Store.Sums(ctx)
		answer := replication.AppendSums(nil, sums)
		if digest := sha256.Sum256(answer); bytes.Equal(digest[:], body) {
			answer = nil
		}
		return answer, err
	}
	return nil, fmt.Errorf("request of kind %d: %w", question[1], replication.ErrUnknown)
}

// answerHave returns a byte that is 1 if the node is ready, its boot and bits (8 bytes each), and
// what it has received. The last is left out if the asker has received the same, as its digest
// tells.
func (r *Runner) answerHave(theirs []byte) []byte {
	ready := byte(0)
	if r.cfg.Ready() { // asked before Received, so that the answer includes what made it ready
		ready = 1
	}
	w := r.cfg.Store.Incarnation()
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{ready}, w.Boot), w.Bits)
	have := r.cfg.Store.Received()
	if digest := have.Digest(); bytes.Equal(digest[:], theirs) {
		return b
	}
	return record.AppendReceived(b, have)
}

func (r *Runner) ask(ctx context.Context, n record.Node, limit time.Duration, kind byte, body []byte) ([]byte, error) {
	if r.cfg.Freeze() {
		return nil, errFrozen
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return r.cfg.Mesh.Ask(ctx, n, append([]byte{QuestionTag, kind}, body...))
}

// askReceived asks a peer what it has received.
func (r *Runner) askReceived(ctx context.Context, n record.Node) Report {
	have := r.cfg.Store.Received()
	return r.compareReceived(ctx, n, have, have.Digest())
}

// compareReceived is askReceived with what this node has received, and its digest.
func (r *Runner) compareReceived(ctx context.Context, n record.Node, have record.Received, digest [16]byte) Report {
	b, err := r.ask(ctx, n, receivedTime, askHave, digest[:])
	if err == nil && len(b) < 17 {
		err = fmt.Errorf("response of %d bytes is too short", len(b))
	}
	if err == nil && len(b) > 17 {
		have, _, err = record.ReadReceived(b[17:]) // what follows is a later program's
	}
	if err != nil {
		return Report{Node: n, Err: fmt.Errorf("request the replication state of %s: %w", n, err)}
	}
	return Report{Node: n, Ready: b[0]&1 != 0, Boot: binary.BigEndian.Uint64(b[1:]), Bits: binary.BigEndian.Uint64(b[9:]), Have: have}
}

// Survey asks peers in parallel what each has received, and returns a report
// for each, in their order. Ctx bounds the wait. The node then fetches what it lacks of that.
func (r *Runner) Survey(ctx context.Context, peers []record.Node) []Report {
	out := make([]Report, len(peers))
	have := r.cfg.Store.Received()
	digest := have.Digest()
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() { out[i] = r.compareReceived(ctx, p, have, digest) })
	}
	wg.Wait()
	r.step(func(now time.Duration) {
		for _, report := range out {
			if report.Err == nil {
				r.core.Listed(now, report.Node, report.Have)
			}
		}
	})
	return out
}

// sync asks a peer for what this node lacks, and applies it. It requests each page before it
// applies the one before.
func (r *Runner) sync(ctx context.Context, n record.Node, q store.Question, why store.Purpose) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	id := uint64(began.UnixNano())
	into := store.Collector{Into: r.cfg.Store.Receive(why), Limit: store.MaxWhole}
	if !q.Repairs() && r.cut.Load() >= maxCut {
		into.Limit = 0
	}
	ask := func(number uint64) <-chan pageResult {
		out := make(chan pageResult, 1)
		go func() { out <- r.page(ctx, n, id, number, q) }()
		return out
	}
	for number, next := uint64(0), ask(0); ; number++ {
		a := <-next
		if a.err != nil {
			if !q.Repairs() && number > 0 && r.cut.Add(1) == maxCut {
				r.cfg.Logger.Warn("syncs from peers keep getting interrupted: readers may see part of a transaction until a sync completes", "peer", n, "err", a.err)
			}
			return a.err
		}
		if !a.last && time.Since(began) > syncTime {
			return fmt.Errorf("the peer's sync response is still incomplete after %v", syncTime)
		}
		if !a.last {
			next = ask(number + 1)
		}
		if err := into.Add(ctx, a.page, a.last); err != nil {
			return err
		}
		if a.last {
			if !q.Repairs() {
				r.cut.Store(0)
			}
			if number > 0 {
				r.counts.listings.Add(1)
			}
			return nil
		}
	}
}

// pageResult is a page of an answer, or the error.
type pageResult struct {
	page store.Page
	last bool
	err  error
}

func (r *Runner) page(ctx context.Context, n record.Node, id, number uint64, q store.Question) (a pageResult) {
	body := binary.AppendUvarint(binary.AppendUvarint(nil, id), number)
	if number == 0 {
		body = replication.AppendQuestion(body, q)
	}
	b, err := r.ask(ctx, n, pageTime, askPage, body)
	if err != nil {
		return pageResult{err: err}
	}
	a.page, a.last, a.err = replication.ReadAnswer(b, r.cfg.Packing)
	return a
}

// donor answers peers that ask for what they lack. Each answer is read from one snapshot, which
// stays open until the last page.
type donor struct {
	open func(context.Context) (store.Snapshot, error)

	mu      sync.Mutex
	answers map[answerKey]*openAnswer
}

// answerKey identifies an answer. A node may take two at a time: one for a sync, and one for a
// repair or for its own rows.
type answerKey struct {
	node    record.Node
	repairs bool
}

// openAnswer is an answer of which not all pages were sent.
type openAnswer struct {
	mu     sync.Mutex // held while a page is read
	id     uint64
	next   uint64
	used   time.Time // guarded by the donor
	snap   store.Snapshot
	answer store.Answer
	ahead  *store.Page // the next page; nil before the first
}

// nextPage returns the next page, and io.EOF with the last. It reads one page ahead, so that most
// answers take one round trip, and hold no snapshot after it.
func (g *openAnswer) nextPage() (store.Page, error) {
	if g.ahead == nil {
		first, err := g.answer.Next(replication.PageSize)
		if err != nil {
			return first, err
		}
		g.ahead = &first
	}
	page := *g.ahead
	var err error
	*g.ahead, err = g.answer.Next(replication.PageSize)
	return page, err
}

const (
	maxAnswers = 8                // open at a time; other peers are told to ask later
	answerIdle = 10 * time.Second // after which an answer ends, if its peer asks for no page
)

var errBusy = errors.New("this node is busy syncing other peers: retry, or sync from another node")

// page returns the encoded page that a peer asks for.
func (d *donor) page(ctx context.Context, to record.Node, body []byte) ([]byte, error) {
	id, n := binary.Uvarint(body)
	number, m := binary.Uvarint(body[max(n, 0):])
	if n <= 0 || m <= 0 {
		return nil, errors.New("malformed request for a sync page")
	}
	var g *openAnswer
	var err error
	by := answerKey{node: to}
	if number == 0 {
		var q store.Question
		if q, err = replication.ReadQuestion(body[n+m:]); err == nil {
			by.repairs = q.Repairs()
			g, err = d.begin(ctx, by, id, q)
		}
	} else {
		d.mu.Lock()
		if g = d.answers[by]; g == nil || g.id != id {
			by.repairs = true
			g = d.answers[by]
		}
		if g == nil || g.id != id {
			err = errors.New("this sync is no longer open: start a new one")
		} else {
			g.used = time.Now()
		}
		d.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.answer == nil || g.next != number {
		return nil, fmt.Errorf("sync page %d was requested out of order", number)
	}
	g.next++
	p, err := g.nextPage()
	switch {
	case errors.Is(err, io.EOF):
		d.end(by, g)
		return replication.NewAnswer(p, true), nil
	case err != nil:
		d.end(by, g)
		return nil, err
	}
	return replication.NewAnswer(p, false), nil
}

func (d *donor) begin(ctx context.Context, by answerKey, id uint64, q store.Question) (*openAnswer, error) {
	d.mu.Lock()
	old := d.answers[by]
	busy := len(d.answers) >= maxAnswers && old == nil
	d.mu.Unlock()
	if busy {
		return nil, errBusy
	}
	d.replace(by, old)
	snap, err := d.open(ctx)
	if err != nil {
		return nil, err
	}
	g := &openAnswer{id: id, used: time.Now(), snap: snap}
	if g.answer, err = snap.Answer(q); err != nil {
		return nil, errors.Join(err, snap.Close())
	}
	d.mu.Lock()
	if d.answers == nil {
		d.answers = map[answerKey]*openAnswer{}
	}
	old, d.answers[by] = d.answers[by], g
	d.mu.Unlock()
	d.replace(by, old) // in case another call has begun one meanwhile
	return g, nil
}

// replace ends the answer that another one replaces. Old may be nil.
func (d *donor) replace(by answerKey, old *openAnswer) {
	if old != nil {
		old.mu.Lock()
		defer old.mu.Unlock()
		d.end(by, old)
	}
}

// end closes an answer. The caller holds its lock.
func (d *donor) end(by answerKey, g *openAnswer) {
	if g.answer != nil {
		g.answer = nil
		_ = g.snap.Close() // of a reader: there is nothing to lose
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.answers[by] == g {
		delete(d.answers, by)
	}
}

// expire ends answers whose peers have stopped asking.
func (d *donor) expire(now time.Time) {
	old := map[answerKey]*openAnswer{}
	d.mu.Lock()
	for by, g := range d.answers {
		if now.Sub(g.used) > answerIdle {
			old[by] = g
		}
	}
	d.mu.Unlock()
	for by, g := range old {
		if g.mu.TryLock() {
			d.end(by, g)
			g.mu.Unlock()
		}
	}
}

func (d *donor) close() { d.expire(time.Now().Add(time.Hour)) }
