package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/worker"
)

// answerWithin bounds one request.
const answerWithin = 30 * time.Second

// ErrStopped is returned for a request that reached a machine which has stopped.
var ErrStopped = errors.New("the machine has stopped")

// client opens a connection for each request, so that every one meets the proxy's newest
// configuration.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: answerWithin}

func get(ctx context.Context, address, host, path string) (status int, header http.Header, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Host = host
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, resp.Header, err
}

// Request sends a request for an app to a proxy or a machine, and returns the machine that
// answered, as region/worker/id. It also returns the machine with ErrStopped.
func Request(ctx context.Context, address string, app fleet.App) (machine string, err error) {
	status, header, err := get(ctx, address, string(app)+".example.com", "/")
	switch {
	case err != nil:
		return "", err
	case status == worker.StatusStopped:
		err = ErrStopped
	case status != http.StatusOK:
		err = fmt.Errorf("status %d", status)
	}
	return header.Get(worker.MachineHeader), err
}

// Check sends a request for each app that has a healthy machine through a proxy, and checks that
// a machine of this app answers.
func (h *Host) Check(kind Kind, truth lab.Snapshot) lab.Check {
	var differs []string
	apps := slices.DeleteFunc(slices.Sorted(maps.Keys(truth.Routable().Apps())), func(app fleet.App) bool {
		return kind == HAProxyDNS && app != "web" && app != "api" || slices.ContainsFunc(truth, func(m lab.Machine) bool { return m.App == app && h.cfg.Fleet.Plan().IsGuest(m.Place) })
	})
	for _, app := range apps {
		got, err := Request(context.Background(), h.Addr(kind), app)
		if err != nil {
			differs = append(differs, fmt.Sprintf("app %s: %v", app, err))
		} else if !slices.ContainsFunc(truth, func(m lab.Machine) bool { return m.App == app && m.Place.String()+"/"+string(m.ID) == got }) {
			differs = append(differs, fmt.Sprintf("app %s: machine %s answered", app, got))
		}
	}
	return lab.NewCheck("proxy "+string(kind), differs, fmt.Sprintf("all %d apps answer through the proxy", len(apps)))
}
