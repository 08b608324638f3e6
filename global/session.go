package global

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// These limits apply to a report session.
const (
	tokenInterval = 2 * time.Second
	tokensKept    = 8   // confirmations of older tokens are refused
	answerQueue   = 8   // answers that may wait to be sent; if the queue is full, the session reads no more reports
	ownPartSize   = 500 // records in one message of OwnReport
	maxBatch      = 1000
	maxNamed      = 1000 // names of braked apps in one message of OwnReport
)

// reportService implements globalv1.ReportServiceServer for gateways.
type reportService struct {
	globalv1.UnimplementedReportServiceServer
	shards  *shards
	adopter *adopter
	now     func() instant.Instant
	frozen  func() bool
	metrics *metrics
}

// Report implements globalv1.ReportServiceServer.
func (s *reportService) Report(stream globalv1.ReportService_ReportServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	caller, _ := rpc.PeerID(stream.Context())
	l, reporter, err := s.admit(stream.Context(), caller, first.GetHello())
	if err != nil {
		return err
	}
	session := &session{
		service: s, shard: l, reporter: reporter, boot: first.GetHello().GetBoot(), stream: stream,
		answers: make(chan *globalv1.ReportResponse, answerQueue), lastToken: rand.Uint64(), opened: s.now().Mono,
		instance: &clusterv1.Instance{Address: rpc.PeerIP(stream.Context()), StartedUnixMs: first.GetHello().GetStartedUnixMs()},
	}
	if err := session.checkNotEvicted(); err != nil {
		return err
	}
	if !l.gateways.connect(session) {
		return status.Errorf(codes.ResourceExhausted, "session limit reached: region %s already has %d report sessions with this global node", l.region, maxSessions)
	}
	defer l.gateways.disconnect(session)
	s.metrics.sessions.Inc()
	defer s.metrics.sessions.Dec()
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	// receive blocks in Recv until the stream ends, and the stream ends when this
	// function returns. So this goroutine cannot be waited for when sending fails.
	go func() { cancel(session.receive(ctx)) }()
	if err := session.send(ctx); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// admit checks the first message of a session. A gateway may report only for the region
// in its certificate, under its own name, and in the region's current generation.
func (s *reportService) admit(ctx context.Context, caller identity.ID, hello *globalv1.ReportHello) (*shard, fleet.Worker, error) {
	if hello == nil {
		return nil, "", status.Error(codes.InvalidArgument, "the first message of a report session must be a hello")
	}
	if (caller.Role != identity.Node && caller.Role != identity.Gateway) || caller.Region != hello.GetRegion() || caller.Name != hello.GetReporter() {
		return nil, "", status.Errorf(codes.PermissionDenied, "%v may not report for region %q as %q: the region, name or role in its certificate does not match", caller, shorten(hello.GetRegion()), shorten(hello.GetReporter()))
	}
	if s.frozen() {
		return nil, "", status.Error(codes.Unavailable, "this node's outgoing traffic is frozen by a kill switch in its control file")
	}
	got := wire.DecodeGeneration(hello.GetGeneration())
	holder, _ := identity.HolderOf(rpc.PeerCertificate(ctx)) // the server has checked the certificate
	if err := s.adopter.adopt(ctx, fleet.Region(hello.GetRegion()), got, holder.Host != ""); err != nil {
		return nil, "", status.Errorf(codes.Unavailable, "add region %s to the list of regions: %v", hello.GetRegion(), err)
	}
	l := s.shards.listed(fleet.Region(hello.GetRegion()))
	if l == nil {
		s.shards.unlisted.record(fleet.Region(hello.GetRegion()), unlistedReport{time.Now(), got, s.shards.get(fleet.Region(hello.GetRegion())) != nil})
		return nil, "", notListedError(fleet.Region(hello.GetRegion()), got)
	}
	s.shards.unlisted.forget(l.region)
	if err := l.ready(ctx); errors.Is(err, errShardEnded) {
		return nil, "", status.Error(codes.Unavailable, err.Error())
	} else if err != nil {
		return nil, "", err
	}
	var g appreport.Generation
	l.withDirectory(func(c *directory.Core) { g, _ = c.Generation() })
	gateway := conflict{node: caller.Name, address: dialable(hello.GetAddress(), ""), generation: got, at: time.Now()}
	if err := l.conflicts.check(l.region, g, gateway); err != nil {
		return nil, "", err
	}
	return l, fleet.Worker(hello.GetReporter()), nil
}

// session is the report session of one gateway.
type session struct {
	service  *reportService
	shard    *shard
	reporter fleet.Worker
	boot     uint64 // of the reporter; zero if it names none, and then it never counts as evicted
	instance *clusterv1.Instance
	opened   time.Duration // by the monotonic clock
	stream   globalv1.ReportService_ReportServer
	answers  chan *globalv1.ReportResponse

	// Owned by send.
	seq, toldConfirmed uint64
	sentAll            bool

	mu        sync.Mutex // guards the fields below
	lastToken uint64
	tokens    []sentToken   // oldest first
	confirmed time.Duration // when the newest confirmed token was sent

	delayed time.Duration // how long the current message waited for the region's byte budget; owned by receive
}

type sentToken struct {
	token uint64
	at    time.Duration
}

// receive handles the messages of the gateway. A message that exceeds the region's byte
// budget waits, which delays only this stream.
func (s *session) receive(ctx context.Context) error {
	for {
		m, err := s.stream.Recv()
		if err != nil {
			return err
		}
		size := proto.Size(m)
		if size > budgetBurst {
			return status.Errorf(codes.ResourceExhausted, "message of %d bytes is over the limit of %d", size, budgetBurst)
		}
		came := time.Now()
		if err := s.shard.budget.WaitN(ctx, size); err != nil {
			return err
		}
		s.delayed = time.Since(came)
		if err := s.checkNotEvicted(); err != nil {
			return err
		}
		switch p := m.GetPart().(type) {
		case *globalv1.ReportRequest_Presence:
			err = s.submitPresence(ctx, p.Presence.GetPresence())
		case *globalv1.ReportRequest_Region:
			err = s.submitRegion(ctx, p.Region)
		case *globalv1.ReportRequest_Confirmation:
			s.confirm(p.Confirmation)
		case *globalv1.ReportRequest_Evicted:
			s.shard.gateways.evict(p.Evicted.GetGateways())
		case *globalv1.ReportRequest_Hello:
			return status.Error(codes.InvalidArgument, "the session has already received a hello")
		}
		if err != nil {
			return err
		}
	}
}

func (s *session) submitPresence(ctx context.Context, batch []*globalv1.Presence) error {
	if len(batch) > maxBatch {
		return status.Errorf(codes.InvalidArgument, "batch of %d records is over the limit of %d", len(batch), maxBatch)
	}
	o := submission{reporter: s.reporter}
	for _, m := range batch {
		if size := proto.Size(m); size > appreport.MaxPresence {
			why := directory.Refusal{App: fleet.App(shorten(m.GetApp())), Code: directory.BadRecord, Reason: "app record is over the limit of 256 bytes"}
			if err := s.queueAnswer(ctx, refusedMessage(why)); err != nil {
				return err
			}
			continue
		}
		o.presence = append(o.presence, wire.DecodeRecord(s.shard.region, m))
	}
	return s.submit(ctx, o)
}

func (s *session) submitRegion(ctx context.Context, m *globalv1.RegionRecord) error {
	o := submission{reporter: s.reporter}
	rec := wire.DecodeRegion(m)
	o.region = &rec
	if size := proto.Size(m); size > appreport.MaxRegion {
		why := directory.Refusal{Code: directory.BadRecord, Reason: "region record is over the limit of 1024 bytes"}
		if err := s.queueAnswer(ctx, refusedMessage(why)); err != nil {
			return err
		}
		return s.queueAnswer(ctx, acceptedMessage(0, s.delayed))
	}
	return s.submit(ctx, o)
}

// submit has a report judged and queues the answers: one for each refusal, then the
// number of accepted records.
func (s *session) submit(ctx context.Context, o submission) error {
	a := s.shard.submit(ctx, o)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	v := a.verdict
	if a.err != nil {
		v = directory.Verdict{Refused: []directory.Refusal{{Code: directory.BadNode, Reason: a.err.Error()}}}
	}
	s.service.metrics.countVerdict(v)
	for _, r := range v.Refused {
		if err := s.queueAnswer(ctx, refusedMessage(r)); err != nil {
			return err
		}
	}
	return s.queueAnswer(ctx, acceptedMessage(v.Accepted(), s.delayed+a.delayed))
}

func (s *session) queueAnswer(ctx context.Context, m *globalv1.ReportResponse) error {
	select {
	case s.answers <- m:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// confirm handles a confirmation. It must answer a token of this session; otherwise it
// is dropped and counted.
func (s *session) confirm(m *globalv1.Confirmation) {
	now := s.service.now()
	age, ok := s.ageOf(m.GetToken(), now.Mono)
	digest, whole := appreport.ParseDigest(m.GetDigest())
	good := ok && whole && m.GetAlgorithm() == appreport.DigestAlgorithm &&
		m.GetRegion() == string(s.shard.region) && m.GetReporter() == string(s.reporter)
	if good {
		in := directory.Confirmation{
			Generation: wire.DecodeGeneration(m.GetGeneration()), Reporter: s.reporter, Boot: m.GetBoot(), Digest: digest,
			Offered: m.GetOfferedWithdrawals(), Withheld: m.GetWithheld(), Alone: m.GetAlone(), Age: age,
		}
		s.shard.withDirectory(func(c *directory.Core) { good = c.Confirm(now, in) == nil })
	}
	if !good {
		s.service.metrics.badConfirm.Inc()
		return
	}
	s.mu.Lock()
	s.confirmed = max(s.confirmed, now.Mono-age)
	s.mu.Unlock()
	s.service.metrics.confirmed.Inc()
	s.shard.wakeReaders()
}

// ageOf returns how long ago a token was sent. It returns false for an unknown token.
func (s *session) ageOf(token uint64, now time.Duration) (time.Duration, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tokens {
		if t.token == token {
			return now - t.at, true
		}
	}
	return 0, false
}

func (s *session) newToken() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastToken++
	if len(s.tokens) == tokensKept {
		s.tokens = append(s.tokens[:0], s.tokens[1:]...)
	}
	s.tokens = append(s.tokens, sentToken{s.lastToken, s.service.now().Mono})
	return s.lastToken
}
