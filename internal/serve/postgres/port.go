package postgres

// Port is the part of a server's configuration that operators set.
type Port struct {
	Listen string // host:port, of loopback unless TLS is set; empty means none
	TLS    bool   // require TLS, with the certificate of the process; clients may show one of the fleet
	Token  string // password of clients without a certificate. If empty, a port with TLS refuses them, and one without admits them
}
