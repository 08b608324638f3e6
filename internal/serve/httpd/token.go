package httpd

import (
	"crypto/subtle"
	"net/http"
	"strings"
)

// HasToken reports whether a request carries the bearer token. If token is
// empty, it returns true.
func HasToken(r *http.Request, token string) bool {
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	right := subtle.ConstantTimeCompare([]byte(strings.TrimSpace(given)), []byte(token)) == 1
	return token == "" || right && strings.EqualFold(scheme, "Bearer")
}

// CheckUser returns an error if Config.Loopback does not admit the user who has sent a request.
func CheckUser(r *http.Request) error {
	if check, ok := r.Context().Value(userKey{}).(func() error); ok {
		return check()
	}
	return nil
}
