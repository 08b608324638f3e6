// Package jsonapi serves the API of a region node as JSON under /api/v1, for clients
// without gRPC such as curl and browsers. It calls the service of package grpcapi.
package jsonapi

import (
	"log/slog"
	"net/http"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// Config configures the handler.
type Config struct {
	API     regionv1.RegionServiceServer // required
	Watches *watch.Server                // required
	Refused func(error)                  // called with the error if the body of a full list cannot be read; required
	Token   string                       // bearer token that clients must send; empty requires none
	Logger  *slog.Logger                 // nil discards
}

// handler serves /api/v1.
type handler struct {
	*httpapi.API
	cfg Config
}

// New returns the handler.
func New(cfg Config) http.Handler {
	h := newHandler(cfg)
	h.Handle(h.routes())
	return httpapi.WithToken(cfg.Token, h.API)
}

func newHandler(cfg Config) *handler {
	return &handler{httpapi.New(httpapi.Config{Title: "Firebreak region node", Logger: cfg.Logger}), cfg}
}
