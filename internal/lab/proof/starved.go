package proof

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// afterStarving is how long Starved keeps asking once the process runs freely again.
const afterStarving = 3 * time.Second

// Starved shows that make demo blames nobody while it gets a fiftieth of the time.
func Starved(ctx context.Context, cfg Config) (Table, error) {
	dir, err := os.MkdirTemp("", "firebreak-proof-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var log bytes.Buffer
	demo := exec.Command(cfg.Binary, "dev", "--traffic", "20/s", "--data", dir)
	demo.Stderr, demo.SysProcAttr = &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := demo.Start(); err != nil {
		return nil, err
	}
	table, err := starve(ctx, cfg, dir, demo.Process.Pid)
	if ended := errors.Join(demo.Process.Signal(os.Interrupt), demo.Wait()); ended != nil {
		err = errors.Join(err, fmt.Errorf("firebreak dev: %w\n%s", ended, &log))
	}
	return table, err
}

func starve(ctx context.Context, cfg Config, dir string, pid int) (Table, error) {
	var page string
	err := await(ctx, patience, func(ctx context.Context) error {
		dev, err := devfile.Read(dir)
		if err != nil {
			return err
		}
		page = "http://" + dev.Of("router")[0].HTTP
		var got struct{ Alarms []struct{ Kind string } }
		if err := getJSON(ctx, page+"/api/v1/alarms", &got); err != nil || len(got.Alarms) > 0 {
			return cmp.Or(err, fmt.Errorf("the fleet is still starting, with the alarms %v", got.Alarms))
		}
		var where struct{ Machines []any }
		if err := getJSON(ctx, page+"/api/v1/where/web", &where); err != nil || len(where.Machines) > 0 {
			return err
		}
		return errors.New("the app web has no machine")
	})
	if err != nil {
		return nil, err
	}
	var answers int
	var slowest time.Duration
	alarms := map[string]string{}
	var failure error // of the first request that failed
	stop := background(ctx, func(asking context.Context) {
		for backoff.Wait(asking, 100*time.Millisecond) == nil {
			var got struct{ Alarms []struct{ Kind, What string } }
			begun := time.Now()
			err := getJSON(asking, page+"/api/v1/alarms", &got)
			failure = cmp.Or(failure, err)
			if err == nil {
				answers, slowest = answers+1, max(slowest, time.Since(begun))
			}
			for _, a := range got.Alarms {
				alarms[a.Kind] = a.What
			}
		}
	})
	starving, cancel := context.WithTimeout(ctx, cfg.Hold)
	defer cancel()
	real.Starve(starving, pid)
	err = backoff.Wait(ctx, afterStarving)
	stop()
	names := cmp.Or(strings.Join(slices.Sorted(maps.Keys(alarms)), ", "), "none")
	delete(alarms, string(alarm.RouterStarved)) // that is so
	if answers == 0 || len(alarms) > 0 {
		err = errors.Join(err, fmt.Errorf("the page answered %d times, with unexpected alarms %v", answers, alarms))
	}
	if answers == 0 {
		err = errors.Join(err, failure)
	}
	return Table{
		{"starved of CPU for", "page responses", "slowest", "alarms"},
		{cfg.Hold.String(), fmt.Sprint(answers), fmt.Sprintf("%.1f s", slowest.Seconds()), names},
	}, err
}

func getJSON(ctx context.Context, url string, into any) error {
	answer, err := real.Call(ctx, http.DefaultClient, url, nil)
	if err != nil {
		return err
	}
	defer answer.Close()
	return json.NewDecoder(answer).Decode(into)
}
