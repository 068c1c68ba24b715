// Package localagent runs one agent for a user on demand, for Client.local() of the Python and
// TypeScript clients. See docs/integrations/agent.md.
//
// Start, Query and Stop run in short-lived commands, and Instance runs in the agent. They share a
// private Dir, which has these files:
//
//	agent.lock    locked by the agent for its whole life
//	start.lock    locked by the one command that may start or replace the agent
//	control.sock  status and stop requests, so that no command has to trust a process ID
//	agent.sock    the HTTP API
//	node.sock     the embedded node's API, for the agent and the CLI
//	ready-*       exists while one agent process accepts requests
//	version       the highest cluster version that has opened the data
//	agent.log     the agent's output
//	data/         the embedded node's data
//
// A client checks the ready file before each request, and calls Start if it is missing. The agent
// removes the file some time before it closes any connection, so its exit loses no request.
//
// Different releases share a directory, so these names and the control API must stay compatible.
//
// The Go API of this package may change in any release.
package localagent
