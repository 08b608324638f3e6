package query

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// AppList is what a router knows of all apps.
type AppList struct {
	Answer // rows of an app's name and its number of machines

	Health    map[string]map[string]*apphealth.Count // by app and region; nil or absent if unknown
	HealthErr error                                  // why the router gave no health, or only a part
}

// Apps asks a router for all apps. Its two requests run at once, so that a silent region costs one timeout.
func Apps(ctx context.Context, c *client.Client) (list AppList, err error) {
	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) (err error) {
		var health sync.WaitGroup
		defer health.Wait()
		health.Go(func() { list.HealthErr = list.readHealth(ctx, conn) })
		list.Answer, err = FromRouter(ctx, conn, &routerpb.QueryRequest{
			Sql: `SELECT app, count(*) FROM fleet_current GROUP BY app`, TimeoutMs: c.Timeout().Milliseconds(),
		})
		return err
	})
	return list, err
}

func (l *AppList) readHealth(ctx context.Context, conn *client.Conn) error {
	l.Health = map[string]map[string]*apphealth.Count{}
	for resp, err := range client.Messages(conn.Router().ListAppHealth(ctx, &routerpb.ListAppHealthRequest{})) {
		if err != nil {
			return errors.New(status.Convert(err).Message())
		}
		regions := map[string]*apphealth.Count{}
		for region, count := range resp.GetRegions() {
			regions[region] = new(apphealth.FromProto(count))
		}
		for _, region := range resp.GetUnknown() {
			regions[region] = nil
		}
		l.Health[resp.GetApp()] = regions
	}
	return nil
}
