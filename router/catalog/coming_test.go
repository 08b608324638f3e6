package catalog_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func TestRequestsWaitForAMachineThatIsComing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := holding(&core.App{ComingSince: time.Now()})
		c.Watch("web")
		tr := c.Transport()
		tr.Base = &dialing{}
		time.AfterFunc(time.Second, func() { c.Show(map[string]*core.App{"web": {Whole: true, Endpoints: at("10.0.0.1:80")}}) })
		got := make(chan catalog.View)
		go func() {
			view, _ := c.Get(t.Context(), "web")
			got <- view
		}()
		begun := time.Now()
		if _, err := fetch(t, tr, "http://web/"); err != nil || time.Since(begun) != time.Second {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		if view := <-got; len(view.Endpoints) != 1 {
			t.Errorf("Get: %+v", view)
		}
	})
}

func TestAMachineThatNeverComesDelaysOnlyTheFirstRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		c := holding(&core.App{ComingSince: begun, Idle: 1})
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if view, err := c.Get(short, "web"); err != nil || !view.Coming {
			t.Errorf("%+v, %v", view, err)
		}
		for range 2 {
			if _, err := fetch(t, c.Transport(), "http://web/"); !errors.Is(err, catalog.ErrUnavailable) || time.Since(begun) != 5*time.Second {
				t.Errorf("after %v: %v", time.Since(begun), err)
			}
		}
	})
}
