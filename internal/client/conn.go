package client

import (
	"net/http"

	"google.golang.org/grpc"

	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Conn is a connection to one process. It is open during one Call, and safe for concurrent use.
type Conn struct {
	*grpc.ClientConn
	At Endpoint // with the role, region and name from the certificate

	web *http.Transport // for the JSON API of a router; nil on a unix socket
}

// Region returns the service of a region node.
func (c *Conn) Region() regionpb.RegionServiceClient { return regionpb.NewRegionServiceClient(c) }

// Router returns the service of a router.
func (c *Conn) Router() routerpb.RouterServiceClient { return routerpb.NewRouterServiceClient(c) }

// Directory returns the service with which a global node is read.
func (c *Conn) Directory() globalpb.DirectoryServiceClient {
	return globalpb.NewDirectoryServiceClient(c)
}

// Operator returns the service with which a global node is changed.
func (c *Conn) Operator() globalpb.OperatorServiceClient { return globalpb.NewOperatorServiceClient(c) }

// Issuer returns the service of a global node for tokens, revocations and authorities.
func (c *Conn) Issuer() issuerpb.IssuerServiceClient { return issuerpb.NewIssuerServiceClient(c) }

// Admin returns the operator's service, which every role has.
func (c *Conn) Admin() adminpb.AdminServiceClient { return adminpb.NewAdminServiceClient(c) }

func (c *Conn) close() {
	if c.web != nil {
		c.web.CloseIdleConnections()
	}
	_ = c.ClientConn.Close() // it fails only if it is closed already
}
