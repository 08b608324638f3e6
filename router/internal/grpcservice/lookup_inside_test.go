package grpcservice

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAPoolThatNoClientWouldAcceptIsRefused(t *testing.T) {
	for machines, want := range map[int]codes.Code{20_000: codes.OK, 60_000: codes.ResourceExhausted} {
		pool := &poolv1.Pool{Name: "web"}
		for i := range machines {
			id := fmt.Sprintf("machine-%016d", i)
			pool.Endpoints = append(pool.Endpoints, &poolv1.Endpoint{
				Key: "iad/worker-1234/" + id, Address: "10.100.100.100:8080", Protocol: "http", Weight: 1, Region: "iad", Worker: "worker-1234", Machine: id,
			})
		}
		if err := checkSize(&routerv1.LookupResponse{Pool: pool}); status.Code(err) != want {
			t.Errorf("%d machines: got %v, want %v", machines, err, want)
		}
	}
}
