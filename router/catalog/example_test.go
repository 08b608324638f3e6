package catalog_test

import (
	"context"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/signal"
	"syscall"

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
	machines.Watch("web")
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme = "http" // or a client could choose
		},
		Transport:    machines.Transport(),
		ErrorHandler: catalog.Refuse,
	}
	go func() { log.Fatal(http.Serve(listener, proxy)) }()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := machines.Run(ctx); err != nil { // an exit before Run returns counts as a crash
		log.Fatal(err)
	}
}
