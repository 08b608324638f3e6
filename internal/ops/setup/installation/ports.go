package installation

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// CheckPorts returns an error that names each port of a configuration that another program holds.
// The role must not run.
func CheckPorts(f config.File) error {
	var errs []error
	for _, field := range configfile.Fields(f) {
		key, address := field.Key, field.Value.String()
		if key != "admin" && !strings.HasSuffix(key, ".listen") || address == "" {
			continue
		}
		if key != "gossip.listen" {
			errs = append(errs, checkPort("TCP", key, address))
		}
		if key == "gossip.listen" || key == "dns.listen" {
			errs = append(errs, checkPort("UDP", key, address))
		}
	}
	return errors.Join(errs...)
}

// checkPort leaves all other errors to the process, which may have other rights.
func checkPort(protocol, key, address string) (err error) {
	var socket io.Closer
	if protocol == "UDP" {
		socket, err = net.ListenPacket("udp", address)
	} else {
		socket, err = net.Listen("tcp", address)
	}
	if err == nil {
		return socket.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return nil
	}
	_, port, _ := net.SplitHostPort(address)
	return fmt.Errorf("another program on this host uses %s port %s (%s = %s): stop it; "+
		"'ss -lntup sport = :%[2]s' shows which one", protocol, port, key, address)
}
