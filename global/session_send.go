package global

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// send sends the records that this node holds of the region, tokens, and the queued
// answers. No other goroutine sends on the stream.
func (s *session) send(ctx context.Context) error {
	changed, cancel := s.shard.reporters.subscribe()
	defer cancel()
	ticker := time.NewTicker(tokenInterval)
	defer ticker.Stop()
	if err := s.sendOwnRows(); err != nil {
		return err
	}
	if err := s.sendToken(); err != nil {
		return err
	}
	for {
		var err error
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case m := <-s.answers:
			err = s.stream.Send(m)
		case <-changed:
			err = s.sendOwnRows()
		case <-ticker.C:
			if err := s.checkNotEvicted(); err != nil {
				return err // not wrapped: the gateway shows the text in an alarm
			}
			err = s.sendToken()
		}
		if err != nil {
			return fmt.Errorf("send to %s: %w", s.reporter, err)
		}
	}
}

func (s *session) sendToken() error {
	if s.service.frozen() {
		return status.Error(codes.Unavailable, "this node's outgoing traffic is frozen by a kill switch in its control file")
	}
	token := &globalv1.Token{Token: s.newToken(), Gateways: s.shard.gateways.others(s.reporter)}
	return s.stream.Send(&globalv1.ReportResponse{Part: &globalv1.ReportResponse_Token{Token: token}})
}

// sendOwnRows sends the region's records that have changed since the last call; the
// first call sends all.
func (s *session) sendOwnRows() error {
	if err := s.shard.failure(); err != nil {
		return status.Error(codes.Unavailable, errShardEnded.Error())
	}
	for {
		part, more := s.nextPart()
		if part == nil {
			return nil
		}
		if err := s.stream.Send(&globalv1.ReportResponse{Part: &globalv1.ReportResponse_Own{Own: part}}); err != nil {
			return err
		}
		if !more {
			return nil
		}
	}
}

// nextPart returns the next message, or nil if nothing has changed.
func (s *session) nextPart() (nextPart *globalv1.OwnReport, more bool) {
	s.shard.withDirectory(func(c *directory.Core) {
		entries := c.ChangesSince(s.seq, ownPartSize)
		more = len(entries) == ownPartSize
		if len(entries) == 0 && s.sentAll && s.toldConfirmed == c.ConfirmedVersion() {
			return
		}
		nextPart = &globalv1.OwnReport{Full: !s.sentAll, Last: !more}
		for _, e := range entries {
			s.seq = e.Seq
			switch {
			case e.Presence != nil:
				nextPart.Presence = append(nextPart.Presence, wire.EncodeRecord(*e.Presence))
			case e.Region != nil:
				nextPart.Region = wire.EncodeRegion(*e.Region)
			}
		}
		if more {
			return
		}
		s.sentAll, s.toldConfirmed = true, c.ConfirmedVersion()
		g, _ := c.Generation()
		nextPart.Generation = wire.EncodeGeneration(g)
		for _, w := range c.Confirmed(s.service.now()) {
			nextPart.ConfirmedReporters = append(nextPart.ConfirmedReporters, string(w))
		}
		braked := c.BrakedApps()
		for _, app := range braked[:min(len(braked), maxNamed)] {
			nextPart.Held = append(nextPart.Held, string(app))
		}
	})
	return nextPart, more
}

func refusedMessage(r directory.Refusal) *globalv1.ReportResponse {
	return &globalv1.ReportResponse{Part: &globalv1.ReportResponse_Refused{Refused: &globalv1.ReportRefused{
		App: shorten(string(r.App)), Reason: r.Reason, WinningStamp: r.WinningStamp, Code: globalv1.RefusalCode(r.Code),
	}}}
}

func acceptedMessage(n int, delayed time.Duration) *globalv1.ReportResponse {
	return &globalv1.ReportResponse{Part: &globalv1.ReportResponse_Accepted{Accepted: &globalv1.ReportAccepted{
		Presence: uint64(n), DelayedMs: uint64(delayed.Milliseconds()),
	}}}
}

// shorten limits a name that is repeated in an error.
func shorten(s string) string { return strings.ToValidUTF8(s[:min(len(s), 80)], "") }

// countVerdict updates the metrics with a verdict.
func (m *metrics) countVerdict(v directory.Verdict) {
	written := len(v.Write)
	if v.Region != nil {
		written++
	}
	m.reports.WithLabelValues("written").Add(float64(written))
	m.reports.WithLabelValues("stands").Add(float64(v.Unchanged))
	m.reports.WithLabelValues("held").Add(float64(v.Braked))
	m.reports.WithLabelValues("refused").Add(float64(len(v.Refused)))
}
