// Command proxy is a reverse proxy in about fifty lines: it sends a request for
// web.example.com to a machine of the app web, in its home region if possible.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:8080", "address to listen on")
	routers := flag.String("routers", "", "comma-separated router addresses (host:port)")
	apps := flag.String("apps", "", "comma-separated apps to serve")
	home := flag.String("home", "", "region of this proxy; other regions get only the traffic that it cannot serve")
	cert := flag.String("cert", "", "client certificate file")
	key := flag.String("key", "", "private key file")
	ca := flag.String("ca", "", "file with the fleet's CA certificates")
	dir := flag.String("dir", "", "directory that keeps the last known endpoints across restarts")
	flag.Parse()
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	self, direct := listener.Addr().String(), &http.Client{Transport: &http.Transport{}}
	c, err := catalog.New(catalog.Config{
		Routers: strings.Split(*routers, ","), Home: *home, Cert: *cert, Key: *key, CA: *ca, Dir: *dir, Logger: slog.Default(),
		Alive: func(context.Context) error { // any status will do: the request names no app
			_, err := direct.Head("http://" + self)
			return err
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(c.Run(context.Background())) }()
	for _, app := range strings.Split(*apps, ",") {
		c.Watch(app)
	}
	log.Fatal(http.Serve(listener, &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme = "http" // or a client could choose
		},
		Transport: c.Transport(), // chooses the machine
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if r.Host != self {
				log.Printf("%s: %v", r.Host, err)
			}
			catalog.Refuse(w, r, err)
		},
	}))
}
