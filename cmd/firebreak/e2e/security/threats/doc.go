// Package threats tests each "cannot" of docs/threat-model.md, with the keys of the role that the
// sentence is about, on one fleet from init and join on loopback.
package threats
