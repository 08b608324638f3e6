package httpd

import (
	"fmt"
	"net"
	"net/http"
	"strings"
)

// localHostOnly refuses requests whose Host header is not localhost or a loopback
// address. This prevents DNS rebinding: an attacker's domain can resolve to a
// loopback address, and a browser would let that domain's pages use this
// server. Browsers always send the header; HTTP/1.0 probes may omit it, and are
// answered.
func localHostOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if host != "" && CheckLoopback(net.JoinHostPort(strings.ToLower(strings.Trim(host, "[]")), "0")) != nil {
			http.Error(w, fmt.Sprintf("this listener requires no token, so it accepts only 127.0.0.1, [::1] and localhost as Host, not %q: "+
				"if you use a proxy, make it send one of these as the Host header. With http.token_file set, http.listen accepts any Host", r.Host), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
