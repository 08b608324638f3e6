package global

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// entriesPerRegion limits the entries of one region that are sent before the next
// region follows.
const entriesPerRegion = 256

// minPacked is the number of entries from which on compressing them is worth its time.
const minPacked = 8

// Watch implements globalv1.DirectoryServiceServer.
func (s *directoryService) Watch(stream globalv1.DirectoryService_WatchServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := fleet.Worker(first.GetRouter()).Check(); err != nil {
		return status.Errorf(codes.InvalidArgument, "invalid router name: %v", err)
	}
	if err := s.checkServing(); err != nil {
		return err
	}
	defer s.followers.add(stream.Context(), first)()
	s.metrics.watches.Inc()
	defer s.metrics.watches.Dec()
	w := &watch{
		service: s, stream: stream, packs: first.GetPacked(),
		tokens: make(chan *globalv1.WatchRequest, 1), closed: make(chan error, 1), seqs: map[fleet.Region]uint64{},
	}
	if first.GetToken() != 0 {
		w.tokens <- first
	}
	go w.receive() // ends when this function returns and the stream with it
	return w.run()
}

// watch serves one router. For each region it stores only the sequence up to which the
// router has the directory. A slow router therefore receives an entry that changed
// several times only once.
type watch struct {
	service *directoryService
	stream  globalv1.DirectoryService_WatchServer
	packs   bool                        // the router reads packed entries
	tokens  chan *globalv1.WatchRequest // capacity 1; has the newest unanswered token
	closed  chan error                  // capacity 1; the error that ended receiving

	// Owned by run.
	seqs      map[fleet.Region]uint64
	synced    bool
	decisions *globalv1.RouteDecisions // as last sent
}

// receive stores tokens. A newer token replaces an unanswered one.
func (w *watch) receive() {
	for {
		m, err := w.stream.Recv()
		if err != nil {
			w.closed <- err
			return
		}
		if m.GetToken() == 0 {
			continue
		}
		select {
		case <-w.tokens:
		default:
		}
		w.tokens <- m // does not block: the channel was just emptied and has no other sender
	}
}

func (w *watch) run() error {
	changed, cancel := w.service.shards.changed.subscribe()
	defer cancel()
	snapshot := &globalv1.DirectorySnapshot{Fleet: w.service.fleet, Node: w.service.self}
	if err := w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Snapshot{Snapshot: snapshot}}); err != nil {
		return err
	}
	wakeup.Send(changed)
	for {
		select {
		case <-w.stream.Context().Done():
			return w.stream.Context().Err()
		case err := <-w.closed:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case m := <-w.tokens:
			shards := w.service.shards
			_ = shards.orderFloor.raise(w.stream.Context(), shards.issuer, m.GetLatestOrder()) // the next token tries again
			if err := w.sendConfirmations(m.GetToken()); err != nil {
				return err
			}
		case <-changed:
			if err := w.sendDecisions(); err != nil {
				return err
			}
			more, err := w.sendEntries()
			if err != nil {
				return fmt.Errorf("send to router: %w", err)
			}
			if more {
				wakeup.Send(changed)
			}
		}
		if err := w.service.checkServing(); err != nil {
			return err
		}
		if w.service.frozen() {
			return status.Error(codes.Unavailable, "this node's outgoing traffic is frozen by a kill switch in its control file")
		}
	}
}

// sendEntries sends up to entriesPerRegion changed entries of each region, and reports
// whether there are more. When there are none for the first time, it tells the router
// that it has the whole directory.
func (w *watch) sendEntries() (more bool, err error) {
	for _, l := range w.service.shards.sorted() {
		var entries []directory.Entry
		l.withDirectory(func(c *directory.Core) { entries = nextEntries(c, w.seqs[l.region]) })
		if len(entries) == 0 {
			continue
		}
		if err := w.send(l.region, entries); err != nil {
			return false, err
		}
		w.seqs[l.region] = entries[len(entries)-1].Seq
		w.service.metrics.entries.Add(float64(len(entries)))
		more = more || len(entries) >= entriesPerRegion
	}
	if more || w.synced {
		return more, nil
	}
	w.synced = true
	return false, w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Synced{Synced: &globalv1.DirectorySynced{}}})
}

// nextEntries returns the entries that changed after seq. A snapshot begins with the entry that has
// the operator's settings, so that a router never serves a region without them.
func nextEntries(c *directory.Core, seq uint64) []directory.Entry {
	entries := c.ChangesSince(seq, entriesPerRegion)
	if seq == 0 && len(entries) > 0 && entries[0].Generation == nil {
		return append([]directory.Entry{c.GenerationEntry()}, entries...)
	}
	return entries
}

// send sends entries of a region, in one message if the router reads that.
func (w *watch) send(region fleet.Region, entries []directory.Entry) error {
	messages := make([]*globalv1.DirectoryEntry, len(entries))
	for i, e := range entries {
		messages[i] = entryMessage(region, e)
	}
	if w.packs && len(messages) >= minPacked {
		packed, err := wire.PackEntries(messages)
		if err != nil {
			return err
		}
		return w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_PackedEntries{PackedEntries: packed}})
	}
	for _, m := range messages {
		if err := w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Entry{Entry: m}}); err != nil {
			return err
		}
	}
	return nil
}

func entryMessage(region fleet.Region, e directory.Entry) *globalv1.DirectoryEntry {
	m := &globalv1.DirectoryEntry{Region: string(region), Rank: []byte(e.Rank)}
	switch {
	case e.Presence != nil:
		m.Presence, m.Held = wire.EncodeRecord(*e.Presence), e.Braked
	case e.Region != nil:
		m.Record = wire.EncodeRegion(*e.Region)
	case e.Generation != nil:
		m.Generation = &globalv1.RegionGeneration{
			Region: string(region), Generation: wire.EncodeGeneration(*e.Generation),
			Removed: e.Removed, DrainedUntilUnixMs: e.Drained, HomeOnly: e.HomeOnly.On, HomeOnlyNumber: e.HomeOnly.Number,
		}
	}
	return m
}

// sendConfirmations answers a token with the latest confirmations of all regions.
func (w *watch) sendConfirmations(token uint64) error {
	out := &globalv1.Confirmations{Token: token}
	for _, l := range w.service.shards.sorted() {
		l.withDirectory(func(c *directory.Core) {
			for _, a := range c.Confirmations(w.service.now()) {
				out.Confirmations = append(out.Confirmations, &globalv1.Confirmation{
					Region: string(l.region), Generation: wire.EncodeGeneration(a.Generation), Reporter: string(a.Reporter), Boot: a.Boot,
					Algorithm: appreport.DigestAlgorithm, Digest: a.Digest.Bytes(),
					OfferedWithdrawals: a.Offered, Withheld: a.Withheld, Alone: a.Alone, AgeMs: a.Age.Milliseconds(),
				})
			}
		})
	}
	return w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_Confirmations{Confirmations: out}})
}
