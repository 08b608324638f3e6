//go:build integration

package upgrade

import (
	"fmt"
	"net"
	"net/http"
	"testing"
)

func TestThePreviousReleaseReadsWeightsAndTags(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m, dir := start(t, previous), t.TempDir()
	publish := func(name, ip string, flags ...string) {
		lis, err := net.Listen("tcp", ip+":0")
		m.check(err)
		t.Cleanup(func() { lis.Close() })
		go http.Serve(lis, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
		port := fmt.Sprint("http=", lis.Addr().(*net.TCPAddr).Port)
		flags = append(flags, "--app", "web", "--address", ip, "--port", port, "--socket", m.Socket(m.w1))
		m.run("1 changed", this, append([]string{"machine", "publish", name}, flags...)...)
	}
	publish("weightless", "127.0.0.1", "--weight", "0")
	publish("blue-machine", "127.0.0.2", "--route", "shop.example", "--weight", "5", "--tag", "blue", "--tag", "rule=Host(`a`)")
	m.observe("shop.example", this, "machine", "get", "blue-machine")

	m.observe("its weight is 0", previous, "explain", "web")
	m.observe("its weight is 0", this, "explain", "web")

	_, stop := m.proxy(this, dir)
	saved(t, dir, "rule=Host") // from nodes and a router of the previous release
	m.check(m.Stop(t.Context(), m.router))
	stop()
	address, _ := m.proxy(previous, dir)
	reaches(t, address, "blue-machine")
}
