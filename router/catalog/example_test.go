package catalog_test

import (
	"context"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"os"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

func Example() {
	listen, dir := os.Args[1], os.Args[2]
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		log.Fatal(err)
	}
	machines, err := catalog.New(catalog.Config{
		JoinDir: dir,
		Home:    "iad",
		Dir:     dir,
		Alive: func(context.Context) error {
			_, err := http.Head("http://" + listen) // any status will do
			return err
		},
		Logger: slog.Default(),
	})
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(machines.Run(context.Background())) }()
	machines.Watch("web")
	log.Fatal(http.Serve(listener, &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme = "http" // or a client could choose
		},
		Transport:    machines.Transport(),
		ErrorHandler: catalog.Refuse,
	}))
}
