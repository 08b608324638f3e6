package jsonapi

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (h *handler) routes() []httpapi.Route {
	api := h.cfg.API
	return []httpapi.Route{
		{Method: "GET", Path: "/api/v1/status", Summary: "Get the status of this node",
			Response: &regionv1.StatusResponse{}, Serve: httpapi.Unary(nil, api.Status)},
		{Method: "POST", Path: "/api/v1/publish", Summary: "Publish machines of this worker in one transaction",
			Request: &regionv1.PublishRequest{}, Response: &regionv1.PublishResponse{}, Serve: httpapi.UnaryPost(h.API, api.Publish)},
		{Method: "POST", Path: "/api/v1/withdraw", Summary: "Withdraw machines of this worker",
			Request: &regionv1.WithdrawRequest{}, Response: &regionv1.WithdrawResponse{}, Serve: httpapi.UnaryPost(h.API, api.Withdraw)},
		{Method: "POST", Path: "/api/v1/reconcile", Summary: "Replace the list of this worker's machines; machines that are not listed are withdrawn", Query: []string{"allow_shrink", "confirm"},
			Request: &regionv1.PublishRequest{}, Response: &regionv1.ReconcileResponse{}, Serve: h.reconcile},
		{Method: "POST", Path: "/api/v1/move", Summary: "Start moving a machine of this worker to a worker in another region",
			Request: &regionv1.MoveRequest{}, Response: &regionv1.MoveResponse{}, Serve: httpapi.UnaryPost(h.API, api.Move)},
		{Method: "POST", Path: "/api/v1/destroy", Summary: "Destroy a machine on every worker of this region",
			Request: &regionv1.DestroyRequest{}, Response: &regionv1.DestroyResponse{}, Serve: httpapi.UnaryPost(h.API, api.Destroy)},
		{Method: "GET", Path: "/api/v1/instructions", Summary: "Stream instructions for this worker's daemon",
			Stream: `{"list": {}}, {"superseded": {"id": …, "by": …, "destroyed": …}} …`, Serve: h.instructions},
		{Method: "POST", Path: "/api/v1/health", Summary: "Set the health of this worker's machines",
			Request: &regionv1.SetHealthRequest{}, Response: &regionv1.SetHealthResponse{}, Serve: httpapi.UnaryPost(h.API, api.SetHealth)},
		{Method: "POST", Path: "/api/v1/worker", Summary: "Update this worker's own row",
			Request: &regionv1.SetWorkerRequest{}, Response: &regionv1.SetWorkerResponse{}, Serve: httpapi.UnaryPost(h.API, api.SetWorker)},
		{Method: "GET", Path: "/api/v1/machines", Summary: "List the machines of the region", Query: []string{"app", "worker", "ended", "limit", "after"},
			Response: &regionv1.ListMachinesResponse{}, Serve: httpapi.Unary(readFilter, h.list)},
		{Method: "GET", Path: "/api/v1/machines/{id}", Summary: "Get one machine, with the row of each worker that has published it",
			Response: &regionv1.GetMachineResponse{}, Serve: httpapi.Unary(func(r *http.Request, m *regionv1.GetMachineRequest) error { m.Id = r.PathValue("id"); return nil }, api.GetMachine)},
		{Method: "GET", Path: "/api/v1/where/{app}", Summary: "List an app's machines in this region that can take requests, best first", Query: []string{"service"},
			Response: whereabouts{}, Serve: h.where},
		{Method: "POST", Path: "/api/v1/wait", Summary: "Wait until this node, or the whole region, has received the given writes",
			Request: &regionv1.WaitRequest{}, Response: &regionv1.WaitResponse{}, Serve: httpapi.UnaryPost(h.API, api.Wait)},
		{Method: "POST", Path: "/api/v1/query", Summary: "Run one SELECT", SQL: true, Stream: `{"columns": […]}, {"row": […]} …, {"end": {…}}`, Serve: h.query},
		{Method: "POST", Path: "/api/v1/exec", Summary: "Write to user tables in one transaction: {\"statements\": [{\"sql\": …, \"args\": […]}]}", Serve: h.exec},
		{Method: "GET", Path: "/api/v1/watch", Summary: "Watch a SELECT, an app's machines or a table for changes", Query: []string{"sql", "args", "app", "table", "from"},
			Stream: "a snapshot, then changes; with text/event-stream each event has an id, and Last-Event-ID resumes after it", Serve: h.watch},
	}
}

func (h *handler) reconcile(w http.ResponseWriter, r *http.Request) {
	var list regionv1.PublishRequest
	if err := h.Message(w, r, &list); err != nil {
		h.cfg.Refused(err)
		httpapi.Fail(w, err)
		return
	}
	shrink, errShrink := httpapi.Flag(r, "allow_shrink")
	confirm, errConfirm := httpapi.Flag(r, "confirm")
	if err := cmp.Or(errShrink, errConfirm); err != nil {
		httpapi.Fail(w, err)
		return
	}
	parts := []*regionv1.ReconcileRequest{{Part: &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{AllowShrink: shrink, Confirm: confirm}}}}
	for _, m := range list.GetMachines() {
		parts = append(parts, &regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}})
	}
	s := &receiver{ServerStream: httpapi.ServerStream{Ctx: r.Context()}, parts: parts}
	err := h.cfg.API.Reconcile(s)
	httpapi.Answer(w, s.got, err)
}

func (h *handler) list(ctx context.Context, req *regionv1.ListMachinesRequest) (*regionv1.ListMachinesResponse, error) {
	all := &regionv1.ListMachinesResponse{}
	err := h.cfg.API.ListMachines(req, httpapi.SendTo(ctx, func(res *regionv1.ListMachinesResponse) error {
		all.Machines, all.After = append(all.Machines, res.GetMachines()...), res.GetAfter()
		return nil
	}))
	return all, err
}

// readFilter reads from the URL which machines to list.
func readFilter(r *http.Request, req *regionv1.ListMachinesRequest) (err error) {
	if req.Ended, err = httpapi.Flag(r, "ended"); err != nil {
		return err
	}
	q := r.URL.Query()
	req.App, req.Worker, req.From = q.Get("app"), q.Get("worker"), q.Get("after")
	limit, err := strconv.ParseUint(q.Get("limit"), 10, 32)
	if text := q.Get("limit"); text != "" && (err != nil || limit == 0) {
		return status.Errorf(codes.InvalidArgument, "limit %q: want a number above 0", text)
	}
	req.Limit = uint32(limit)
	return nil
}

// whereabouts documents the answer of where. Its name appears in the OpenAPI document.
type whereabouts struct {
	Machines []*regionv1.Machine `json:"machines"` // machines whose checks fail are included only if no other machine is sure to answer
	After    string              `json:"after"`    // always empty
	Idle     int                 `json:"idle"`     // number of other machines: they start, stop, fail their checks, lack the service, or have no address and port of their own
}

func (h *handler) where(w http.ResponseWriter, r *http.Request) {
	app, tag := endpoint.SplitTag(r.PathValue("app"))
	all, err := h.list(r.Context(), &regionv1.ListMachinesRequest{App: app})
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	var machines []endpoint.Machine
	for _, m := range all.GetMachines() {
		machines = append(machines, endpoint.Machine{Machine: m})
	}
	chosen, idle := endpoint.Choose(machines, endpoint.Place{}, r.URL.Query().Get("service"), tag)
	list := &regionv1.ListMachinesResponse{}
	for _, m := range chosen {
		list.Machines = append(list.Machines, m.Machine)
	}
	whole, err := httpapi.JSON(list)
	out := map[string]json.RawMessage{}
	if err == nil {
		err = json.Unmarshal(whole, &out)
	}
	out["idle"] = strconv.AppendInt(nil, int64(idle), 10)
	httpapi.Answer(w, out, err)
}

// receiver passes messages to a method that reads a client stream, and keeps the
// answer.
type receiver struct {
	httpapi.ServerStream
	parts []*regionv1.ReconcileRequest // not yet received
	got   *regionv1.ReconcileResponse
}

func (s *receiver) Recv() (*regionv1.ReconcileRequest, error) {
	if len(s.parts) == 0 {
		return nil, io.EOF
	}
	next := s.parts[0]
	s.parts = s.parts[1:]
	return next, nil
}

func (s *receiver) SendAndClose(res *regionv1.ReconcileResponse) error {
	s.got = res
	return nil
}
