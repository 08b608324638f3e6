//go:build integration

package routes

import (
	"errors"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestProxiesWithOnlyAPrivateListener(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", inBothDomains("shop.@")...), startMachine(t, "db", ""))
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			f := w.startFront(t, kind, func(cfg *realproxy.Config) {
				cfg.PrivateOnly = true
				cfg.Routes.HTTP = ""
				cfg.Routes.ReuseConnections = true
			})
			db := request{host: "db.firebreak.internal"}
			f.private.await(t, db, "db")
			t.Run("NothingIsPublic", func(t *testing.T) {
				harness.Await(t, "no route", func() error { return f.private.check(request{host: "shop." + plain}, "404", "503") })
				if f.http.send(db).outcome == "db" {
					t.Error("the private listener answers on another address")
				}
			})
			t.Run("ConnectionsAreReusedOnRequest", func(t *testing.T) {
				harness.Await(t, "two clients share a connection to the machine", func() error {
					first := f.private.send(db)
					return errors.Join(oneOf("outcome", first.outcome, "db"), oneOf("peer", f.private.send(db).Get("Got-Peer"), first.Get("Got-Peer")))
				})
			})
		})
	}
}

func TestProxiesWithoutAPrivateListener(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", inBothDomains("shop.@")...), startMachine(t, "db", ""))
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			f := w.startFront(t, kind, func(cfg *realproxy.Config) { cfg.Routes.Private = "" })
			f.https.await(t, request{host: "shop." + secure}, "web")
			f.http.await(t, request{host: "shop." + secure}, f.redirect())
			f.http.await(t, request{host: "shop." + plain}, "web")
			f.http.await(t, request{host: "db.firebreak.internal"}, "404")
		})
	}
}
