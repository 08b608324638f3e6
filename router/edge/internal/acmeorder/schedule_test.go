package acmeorder_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
)

func TestAFailedOrderIsRepeatedAfterPausesAndNotAtOtherChanges(t *testing.T) {
	for kind, minutes := range map[string][]int{"traefik": {0, 1, 4, 16, 64, 256, 360}, "caddy": {0, 1, 16, 64, 256, 360}} {
		inWorld(t, kind, nothing, func(t *testing.T, w *world) {
			for range 6 {
				time.Sleep(time.Second)
				w.render(true)
			}
			w.changeOthers(12 * time.Hour)
			w.wantOrders(t, minutes...)
		})
	}
}

func TestAFailedOrderDoesNotReloadAQuietCaddy(t *testing.T) {
	inWorld(t, "caddy", nothing, func(t *testing.T, w *world) {
		time.Sleep(30 * time.Minute)
		w.set(func() {
			if w.writes != 1 {
				t.Errorf("%d reloads", w.writes)
			}
		})
	})
}

func TestAQuietEdgeOrdersSoonAfterDNSIsRight(t *testing.T) {
	for _, before := range []string{"", "wrong"} {
		inBothWorlds(t, func(w *world) { w.dns[shop] = before }, func(t *testing.T, w *world) {
			time.Sleep(10*time.Minute + 50*time.Second)
			w.set(func() { w.dns[shop] = "right" })
			time.Sleep(25 * time.Second)
			if !w.serves(shop) {
				t.Error("no certificate")
			}
		})
	}
}

func TestAnAnswerThatKeepsChangingCausesFewOrders(t *testing.T) {
	inWorld(t, "traefik", nothing, func(t *testing.T, w *world) {
		for i := range 360 {
			w.set(func() { w.dns[shop] = fmt.Sprint(i) })
			time.Sleep(10*time.Second + time.Millisecond)
		}
		w.wantOrders(t, 0, 0, 0, 4, 16)
	})
}

func TestAnOrderThatAReloadHasCancelledIsRepeatedSoon(t *testing.T) {
	inWorld(t, "caddy", func(w *world) { w.dns[shop] = "right" }, func(t *testing.T, w *world) {
		time.Sleep(2 * time.Second)
		second := w.add(1, true, "right")
		w.render(true)
		time.Sleep(25 * time.Second)
		if !w.serves(shop) || !w.serves(second) || w.allOrders() != 3 {
			t.Errorf("after %d orders, a certificate is missing", w.allOrders())
		}
	})
}

func TestACertificateSurvivesAReloadBeforeItsCheck(t *testing.T) {
	inWorld(t, "caddy", func(w *world) { w.dns[shop] = "right" }, func(t *testing.T, w *world) {
		time.Sleep(orderTakes)
		w.render(true)
		if !w.serves(shop) {
			t.Error("the name has left the file")
		}
	})
}

func TestAProxyThatHasLostItsStorageOrdersAtOnce(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.dns[shop] = "right" }, func(t *testing.T, w *world) {
		w.changeOthers(time.Hour)
		w.stop()
		w.set(func() {
			clear(w.certificates)
			w.load()
		})
		w.wantOrders(t, 0, 60)
	})
}

func TestAnExpiredCertificateReturnsToTheSchedule(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.issue(shop, 89*day, time.Hour) }, func(t *testing.T, w *world) {
		w.changeOthers(59 * time.Minute)
		if !w.inFile(shop) {
			t.Error("a valid certificate is not renewed")
		}
		w.changeOthers(5 * time.Minute)
		if w.inFile(shop) {
			t.Error("each change repeats the order")
		}
	})
}

func TestAnOrderWaitsUntilTheProxyRuns(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.stopped = true }, func(t *testing.T, w *world) {
		w.changeOthers(10 * time.Minute)
		w.set(func() { w.stopped = false })
		w.render(true)
		w.changeOthers(40 * time.Second)
		w.wantOrders(t, 10)
	})
}

func TestAHiddenMarkerEndsAnOrderAfterAMinute(t *testing.T) {
	inWorld(t, "traefik", func(w *world) { w.hidesMarker = true }, func(t *testing.T, w *world) {
		time.Sleep(61 * time.Second)
		w.changeOthers(50 * time.Second)
		w.wantOrders(t, 0)
	})
}

func TestACrashingAppCausesNoOrders(t *testing.T) {
	inBothWorlds(t, nothing, func(t *testing.T, w *world) {
		open := w.hosts
		for range 4 {
			for _, hosts := range [][]acmeorder.Host{{{Name: shop}}, nil, open} {
				time.Sleep(4 * time.Second)
				w.set(func() { w.hosts = hosts })
				w.render(true)
			}
		}
		w.wantOrders(t, 0)
	})
}

func TestAVacantRouteIsNotOrderedAndIsNoWarning(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.hosts[0].Open = false }, func(t *testing.T, w *world) {
		w.warns(time.Hour, "")
		w.wantOrders(t)
	})
}

func TestARestartOfTheEdgeRepeatsNoOrder(t *testing.T) {
	inBothWorlds(t, func(w *world) { w.add(100, false, "elsewhere") }, func(t *testing.T, w *world) {
		w.changeOthers(2 * time.Minute)
		before := w.allOrders()
		for range 3 {
			w.restart()
			w.changeOthers(20 * time.Second)
		}
		if after := w.allOrders(); before != 81 || after != before {
			t.Errorf("%d orders, and %d after the restarts", before, after)
		}
	})
}

func TestDeletingTheScheduleOrdersAtOnce(t *testing.T) {
	inBothWorlds(t, nothing, func(t *testing.T, w *world) {
		w.changeOthers(3 * time.Minute)
		w.stop()
		w.write("output", "http://"+shop+":80")
		if err := os.Remove(filepath.Join(w.dir, "orders")); err != nil {
			t.Fatal(err)
		}
		before := w.allOrders()
		w.start()
		if got := w.allOrders() - before; got != 1 {
			t.Errorf("%d orders", got)
		}
	})
}

func TestAnEdgeWithoutItsScheduleKeepsAllCertificates(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		prepare := func(w *world) {
			w.add(300, false, "right")
			w.stopped = stopped
			w.file.Orders = map[string]bool{}
			var output strings.Builder
			for _, host := range w.hosts {
				w.issue(host.Name, 0, 90*day)
				w.file.Orders[host.Name] = true
				fmt.Fprintf(&output, "https://%s:443,\n", host.Name)
			}
			w.write("output", output.String())
			w.write("orders", "{damaged")
		}
		inBothWorlds(t, prepare, func(t *testing.T, w *world) {
			w.set(func() { w.stopped = false })
			for _, host := range w.hosts {
				if !w.serves(host.Name) {
					t.Fatalf("%s has lost its certificate", host.Name)
				}
			}
			name := w.add(1, false, "right")
			w.render(true)
			time.Sleep(orderTakes + time.Second)
			if !w.serves(name) {
				t.Error("names with certificates have spent the budget")
			}
		})
	}
}

// Each order may count twice, and Let's Encrypt gives 300 and then one every 36 s.
func TestFailingNamesStayWithinTheBudgetAndDelayNoNewNameOfTheHome(t *testing.T) {
	prepare := func(w *world) {
		w.add(100, false, "elsewhere")
		w.add(90, true, "")
	}
	inBothWorlds(t, prepare, func(t *testing.T, w *world) {
		for range 3 {
			w.changeOthers(6 * time.Minute)
			name := w.add(1, true, "right")
			w.render(true)
			time.Sleep(orderTakes + time.Second)
			if !w.serves(name) {
				t.Errorf("the home's new name waits after %v", time.Since(w.begun))
			}
			if limit := 300 + int(time.Since(w.begun)/(36*time.Second)); 2*w.allOrders() > limit {
				t.Errorf("%d orders in %v", w.allOrders(), time.Since(w.begun))
			}
		}
	})
}

func TestOnlyLetsEncryptCountsOrdersThatSucceed(t *testing.T) {
	for ca, want := range map[string]int{letsEncrypt: 120, "https://ca.test/": 300} {
		prepare := func(w *world) {
			w.proxy.ACME = ca
			w.hosts = nil
			w.add(300, true, "right")
		}
		inBothWorlds(t, prepare, func(t *testing.T, w *world) {
			time.Sleep(3 * time.Minute)
			if got := w.allOrders(); got != want {
				t.Errorf("%d orders at %s, want %d", got, ca, want)
			}
		})
	}
}
