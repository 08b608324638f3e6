package poolstream

import (
	"crypto/tls"
	"testing"

	"google.golang.org/protobuf/proto"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// FuzzRequest checks that each name is either followed or refused, in messages that a client accepts.
func FuzzRequest(f *testing.F) {
	for _, name := range []string{"web", "web:80+blue/dns/udp", "@web/http/http", "*", "web+\x00/", "wéb"} {
		data, _ := proto.Marshal(&poolv1.WatchPoolsRequest{AddPools: []string{name}, RemovePools: []string{"web"}})
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var req poolv1.WatchPoolsRequest
		if proto.Unmarshal(data, &req) != nil {
			return
		}
		c, err := catalog.New(catalog.Config{Routers: []string{"127.0.0.1:1"}, TLS: &tls.Config{}, Fleet: "test"}) // it is not run
		if err != nil {
			t.Fatal(err)
		}
		m := newMirror(c, req.GetRoutes())
		defer m.close()
		if m.request(&req) != nil {
			return
		}
		answered := 0
		for _, part := range m.update().parts {
			if encoded, err := proto.Marshal(part); err != nil || len(encoded) > 2*partBytes {
				t.Fatalf("%d bytes, %v", len(encoded), err)
			}
			answered += len(part.GetRefusals())
		}
		for _, name := range req.GetAddPools() {
			if m.named[name] != nil {
				answered++
			}
		}
		if answered != len(req.GetAddPools()) {
			t.Errorf("%d of %q are followed or refused", answered, req.GetAddPools())
		}
	})
}
