// Package servecmd implements the commands that run a server: serve, agent, throttlekit and
// gateway, and also "doctor serve", which takes the flags of serve.
//
// It owns their flags, environment variables and output. Packages agent and gatewayserver assemble
// the servers, and package daemon runs the process. A command validates its flags and files before
// it opens a listener or a data directory.
//
// Package main adds the commands to the root command, whose Version a node reports as its own.
package servecmd
