package fakeworker

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// StoppedHeader is an optional header of a refusal: when the node learned of the stop, in Unix ns.
const StoppedHeader = "Firebreak-Stopped"

// StatusUnknown is the status of an answer at an address that no machine has.
const StatusUnknown = http.StatusMisdirectedRequest

// answer is the body of an answer.
type answer struct {
	Region    fleet.Region    `json:"region"`
	Worker    fleet.Worker    `json:"worker"`
	Machine   fleet.MachineID `json:"machine"`
	App       fleet.App       `json:"app,omitempty"`
	Refused   string          `json:"refused,omitempty"`    // why
	StoppedMs int64           `json:"stopped_ms,omitempty"` // milliseconds since the stop
}

// ServeHTTP answers for the machine to whose address a request came. In judge.AppHeader, the request
// may name the app for which the machine was chosen.
func (h *Hosts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	to, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	var m machine
	h.mu.Lock()
	known := h.addressed[to.AddrPort().Addr().Unmap()]
	if known != nil {
		m = *known
	}
	lost := h.lost[m.Place]
	if h.drain > 0 && !m.running && r.Header.Get(judge.AppHeader) == "" {
		m.running = time.Since(m.since) < h.drain
		lost = lost || !m.running
	}
	h.mu.Unlock()
	if lost {
		panic(http.ErrAbortHandler) // closes the connection
	}
	a, status := answer{Region: m.Region, Worker: m.Worker, Machine: m.ID, App: m.App}, http.StatusOK
	asked := fleet.App(r.Header.Get(judge.AppHeader))
	switch {
	case known == nil:
		status, a.Refused = StatusUnknown, "the machine never ran on this host"
	case !m.running || asked != "" && asked != m.App: // the machine of the other app is over
		status, a.Refused, a.StoppedMs = judge.StatusStopped, "the machine has stopped", time.Since(m.since).Milliseconds()
		if !m.told.IsZero() {
			w.Header().Set(StoppedHeader, strconv.FormatInt(m.told.UnixNano(), 10))
		}
	case fault.Broken(m.Machine):
		status = http.StatusInternalServerError
		a.Refused = "the machine runs a broken version"
	}
	if known != nil {
		judge.Machine{App: m.App, Region: m.Region, Worker: m.Worker, ID: m.ID}.Identify(w.Header())
	}
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		answerCall(w, r, a)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(a) // fails if the client has gone
}

// answerCall answers any unary call of gRPC with an empty message, or refuses it with NOT_FOUND.
func answerCall(w http.ResponseWriter, r *http.Request, a answer) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/grpc")
	code := codes.NotFound
	if a.Refused == "" {
		code = codes.OK
		_, _ = w.Write(make([]byte, 5)) // not compressed, and of length 0
	}
	_ = http.NewResponseController(w).Flush() // so that the status follows as a trailer
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", strconv.Itoa(int(code)))
}

// The limits of one request.
const (
	headerWithin = 5 * time.Second
	idleFor      = time.Minute
	stopWithin   = time.Second
)

// Run answers until ctx ends.
func (h *Hosts) Run(ctx context.Context) error {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	srv := &http.Server{Handler: h, Protocols: &protocols, ReadHeaderTimeout: headerWithin, IdleTimeout: idleFor}
	return Serve(ctx, srv, h.listener)
}

// Serve serves until ctx ends, gives open requests a moment to finish, and closes everything.
func Serve(ctx context.Context, srv *http.Server, lis net.Listener) error {
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(lis) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopWithin)
	defer cancel()
	if srv.Shutdown(grace) != nil {
		_ = srv.Close() // ends the requests that are still open
	}
	<-ended
	return nil
}
