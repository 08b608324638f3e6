package xds

// NotCounting suits catalog.Config.NotCounting. It returns why the requests of a proxy are not counted, with the
// remedy, or "" if they are.
func (s *Server) NotCounting() string {
	return ""
}
