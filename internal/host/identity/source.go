package identity

import (
	"cmp"
	"context"
	"crypto"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Config configures a Source.
type Config struct {
	Files   Files
	Poll    time.Duration         // interval between checks of the files; zero means 5s
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered

	// Explain returns the remedy that the log gives for a certificate that needs attention; nil
	// names only the file. Servers pass alarm.OfCertificate. This package does not import it,
	// because users' proxies would then link the table of all alarms.
	Explain func(*clusterv1.Certificate, time.Time) []string
}

const defaultPoll = 5 * time.Second

// Log at most this many refused handshakes, so that a stranger cannot fill the
// disk. The others are only counted.
const (
	refusalsPerSecond = 5
	refusalsBurst     = 50
)

// Source holds the certificate of one process. Safe for concurrent use.
type Source struct {
	// Set by Open, then constant.
	files   Files
	poll    time.Duration
	log     *slog.Logger
	explain func(*clusterv1.Certificate, time.Time) []string
	metrics *metrics
	limit   *rate.Limiter

	current  atomic.Pointer[credentials]   // the credentials in use
	unusable atomic.Pointer[string]        // why the files cannot be used; nil if they can
	changed  atomic.Pointer[chan struct{}] // closed and replaced when the credentials change
	renewal  atomic.Pointer[renewal]       // nil unless the process renews its certificate
	revoked  atomic.Pointer[map[Holder]bool]
	guards   sync.Map // the keys are *guard, one for each open connection

	following atomic.Bool               // see SetFollowing
	lockedOut atomic.Pointer[lockedOut] // never nil

	reloads chan chan<- reloadResult // from Reload to Run

	// Owned by Open, then by Run.
	logged certexpiry.State // the state that was logged last
}

// reloadResult is the result of rereading the files.
type reloadResult struct {
	changed bool
	err     error
}

// Load opens a Source with the default settings.
func Load(f Files) (*Source, error) { return Open(Config{Files: f}) }

// Files returns the paths of the files.
func (s *Source) Files() Files { return s.files }

// Open reads the files once. Its error lists every problem of the files. Until
// Run is called, the Source does not change.
func Open(cfg Config) (*Source, error) {
	m, err := cfg.Files.load()
	if err != nil {
		return nil, fmt.Errorf("load identity: %w", err)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Poll <= 0 {
		cfg.Poll = defaultPoll
	}
	if cfg.Explain == nil {
		cfg.Explain = nameTheFile
	}
	s := &Source{
		files:   cfg.Files,
		poll:    cfg.Poll,
		log:     cfg.Logger,
		explain: cfg.Explain,
		metrics: newMetrics(cfg.Metrics),
		limit:   rate.NewLimiter(refusalsPerSecond, refusalsBurst),
		reloads: make(chan chan<- reloadResult),
	}
	changed := make(chan struct{})
	s.changed.Store(&changed)
	s.lockedOut.Store(&lockedOut{replaced: make(chan struct{})})
	s.install(m)
	s.logValidity()
	return s, nil
}

// Run rereads the files when they have changed, until ctx ends. It logs when
// the certificate is about to expire and when it has. If the files cannot be
// used, Run logs and counts that and keeps the credentials in use. That
// includes a certificate for another identity, which needs a restart.
func (s *Source) Run(ctx context.Context) error {
	s.logResult(s.reread()) // the files may have changed since Open
	for {
		s.logValidity()
		select {
		case <-ctx.Done():
			return nil
		case answer := <-s.reloads:
			changed, err := s.reread()
			s.recordError(err)
			answer <- reloadResult{changed, err}
		case <-beat.Next(s.poll):
			s.logResult(s.reread())
		}
	}
}

// Reload asks Run to reread the files at once and waits for the result. It
// returns whether the credentials have changed, or why the files cannot be
// used; the credentials in use then stay.
func (s *Source) Reload(ctx context.Context) (changed bool, err error) {
	answer := make(chan reloadResult, 1) // buffered, so that Run does not wait
	select {
	case s.reloads <- answer:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	select {
	case l := <-answer:
		return l.changed, l.err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// reread rereads the files, and uses them if they are valid and have changed.
func (s *Source) reread() (changed bool, err error) {
	old := s.current.Load()
	from, err := s.files.read()
	if err == nil && from == old.from {
		return false, nil
	}
	var m *credentials
	if err == nil {
		m, err = s.files.parse(from)
	}
	if err == nil && m.id != old.id {
		err = fmt.Errorf("the certificate in %s is for %v, but this process runs as %v", s.files.Cert, m.id, old.id)
	}
	if err != nil {
		return false, err
	}
	s.metrics.reloads.WithLabelValues("ok").Inc()
	s.install(m)
	next := make(chan struct{})
	close(*s.changed.Swap(&next))
	if m.from.ca != old.from.ca {
		s.closeDistrusted()
	}
	return true, nil
}

// logResult logs the result of a periodic check. Results of Reload go to its
// caller.
func (s *Source) logResult(changed bool, err error) {
	if s.recordError(err) {
		s.log.Error("cannot reload the certificate; still using the last good one", "not_after", s.NotAfter(), "err", err)
	}
	if changed {
		s.log.Info("certificate reloaded", "identity", s.ID().String(), "not_after", s.NotAfter())
	}
}

// recordError stores err for Facts and counts it. It reports whether err is
// new: the previous check did not fail with the same text.
func (s *Source) recordError(err error) bool {
	if err == nil {
		s.unusable.Store(nil)
		return false
	}
	text := err.Error()
	if old := s.unusable.Swap(&text); old != nil && *old == text {
		return false
	}
	s.metrics.reloads.WithLabelValues("failed").Inc()
	return true
}

func (s *Source) install(m *credentials) {
	s.current.Store(m)
	s.metrics.notAfter.Set(float64(m.firstToExpire.NotAfter.Unix()))
}

// ID returns the identity of this process. It never changes.
func (s *Source) ID() ID { return s.current.Load().id }

// Holder returns the holder of the certificate in use.
func (s *Source) Holder() Holder {
	m := s.current.Load()
	return holderOf(m.id, m.leaf)
}

// Chain returns the certificate in use, followed by its intermediate certificates, and its key.
// The caller must not change the slice.
func (s *Source) Chain() ([]*x509.Certificate, crypto.Signer) {
	m := s.current.Load()
	return m.chain, m.cert.PrivateKey.(crypto.Signer)
}

// Authorities returns the authorities that this process trusts. The caller must not change the
// slice.
func (s *Source) Authorities() []*x509.Certificate { return s.current.Load().authorities }

// Verify checks that a chain, which must not be empty, leads to one of the authorities at a time.
func (s *Source) Verify(chain []*x509.Certificate, at time.Time) error {
	_, err := s.current.Load().verify(chain, x509.ExtKeyUsageClientAuth, at)
	return err
}

// NotAfter returns when the first certificate of the chain in use expires. From
// then on, peers refuse this process.
func (s *Source) NotAfter() time.Time { return s.current.Load().firstToExpire.NotAfter }

// Changed returns a channel that is closed when the certificate or the
// authorities are replaced. Open connections keep the old certificate until their
// owner closes them.
func (s *Source) Changed() <-chan struct{} { return *s.changed.Load() }
