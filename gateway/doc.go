// Package gateway is a rate limiting reverse proxy for the API of an LLM provider. A program in any
// language can share a fleet's budget by changing its base URL.
//
// The package is a thin layer: llm.Transport reserves and settles with the admission service,
// package dialect handles provider formats, and httputil.ReverseProxy forwards the bytes. This
// package adds the server's concerns: caller identification, wait limits, request limits, and error
// responses.
//
// It relies on two behaviors of httputil.ReverseProxy: a response of unknown length is flushed
// after each write, and the caller's connection is aborted if the provider's connection breaks,
// because SDKs treat a clean end of stream as success.
package gateway
