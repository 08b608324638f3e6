// Package source groups the built-in sources, from which the worker daemon learns what runs. The
// comment of internal/ops/setup/workersource says how to add one.
//
//	files       a directory of service files
//	docker      the containers of Docker or Podman
//	consul      the services of the local Consul agent
//	nomad       the services of the local Nomad client's allocations
//	kubernetes  the pods behind labelled Services
//
// The folder internal has the code that sources share:
//
//	labelparser  parses the keys of labels and metadata that describe a machine
//	consulnomad  turns the service registrations of Consul and Nomad into machines
//	agent        a client of the HTTP API of a Consul or Nomad agent
//	own          tells from a machine's addresses whether it runs on this host
package source
