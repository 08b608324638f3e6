package ownquery_test

import (
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
)

func TestMarkReachesTheServerAndGoesNoFurther(t *testing.T) {
	client := ownquery.Mark(t.Context())
	sent, _ := metadata.FromOutgoingContext(client)
	server := metadata.NewIncomingContext(t.Context(), sent)
	if !ownquery.Marked(client) || !ownquery.Received(server) {
		t.Error("the mark is lost")
	}
	if ownquery.Marked(server) || ownquery.Received(t.Context()) {
		t.Error("a request has a mark that its sender did not set")
	}
}
