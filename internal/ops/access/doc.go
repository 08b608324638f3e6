// Package access groups the procedures that grant and revoke access to a fleet. Package
// internal/serve/accesstable says what each role may then do.
//
//	tokenadmin  creates tokens, revokes certificates, and removes hosts
//	useraccess  gives a person access as a reader or an operator
//	authority   replaces the certificate authority of a running fleet
package access
