// Package access groups the procedures that grant and revoke access to a fleet. Package
// internal/serve/accesstable says what each role may then do.
//
//	admission  creates tokens, revokes certificates, and removes hosts
//	colleague  gives a person access as a reader or an operator
//	authority  replaces the certificate authority of a running fleet
package access
