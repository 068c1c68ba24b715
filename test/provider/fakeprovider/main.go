// Fakeprovider serves the fake LLM provider of package provider, so that the gateway can be tried
// without an API key. It replies "Hello world" to every prompt, and returns status 429 above its
// rate limits.
//
//	go run ./test/provider/fakeprovider -rpm 5 -tpm 10000
//
// It has these routes besides the providers' APIs:
//
//	GET /stats       the number of accepted and rejected requests
//	GET /open        the number of requests in flight
//	GET /ledger      a CSV line for each billed request: see writeLedger
//	PUT /fault/NAME  injects a fault into new requests: error (status 503), hang, or none
package main

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/test/provider"
)

// responder decides on each response.
type responder struct {
	key   string          // the required API key; empty: any
	usage provider.Answer // of every successful response
	fault atomic.Value    // a string
}

func main() {
	var r responder
	listen := flag.String("listen", "127.0.0.1:8090", "address to listen on")
	rpm := flag.Int64("rpm", 0, "requests per minute for each model; 0 means no limit")
	tpm := flag.Int64("tpm", 0, "tokens per minute for each model; 0 means no limit")
	flag.StringVar(&r.key, "key", "", "the API key to require; empty accepts any")
	flag.Int64Var(&r.usage.Input, "input", 0, "uncached input tokens of a request; 0 counts them")
	flag.Int64Var(&r.usage.CacheRead, "cached", 0, "cached input tokens of a request")
	flag.Int64Var(&r.usage.Output, "output", 0, "output tokens of a response; 0 counts them")
	flag.Parse()
	fake := provider.New(provider.Config{
		Limits: map[string]provider.Limit{"": {Requests: *rpm, Tokens: *tpm}},
		Answer: r.respond,
	})
	mux := http.NewServeMux()
	mux.Handle("/", fake)
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, _ *http.Request) {
		s := fake.Report()
		fmt.Fprintf(w, "accepted %d, rejected %d, tokens %d\n", s.Calls, s.Refused, s.Tokens)
	})
	mux.HandleFunc("GET /open", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, fake.Report().Open)
	})
	mux.HandleFunc("GET /ledger", func(w http.ResponseWriter, _ *http.Request) {
		writeLedger(w, fake.Ledger())
	})
	mux.HandleFunc("PUT /fault/{name}", r.setFault)
	server := &http.Server{Addr: *listen, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	fmt.Fprintln(os.Stderr, "fakeprovider:", server.ListenAndServe())
	os.Exit(1)
}

func (r *responder) setFault(w http.ResponseWriter, req *http.Request) {
	switch name := req.PathValue("name"); name {
	case "error", "hang", "none":
		r.fault.Store(name)
	default:
		http.Error(w, fmt.Sprintf("the fault is %q: it must be error, hang or none", name),
			http.StatusBadRequest)
	}
}

func (r *responder) respond(req provider.Request) provider.Answer {
	response := r.usage
	switch fault := r.fault.Load(); {
	case r.key != "" && req.Header.Get("Authorization") != "Bearer "+r.key &&
		req.Header.Get("X-Api-Key") != r.key:
		return provider.Answer{Status: http.StatusUnauthorized,
			Body: `{"error":{"type":"authentication_error","message":"invalid API key"}}`}
	case fault == "error":
		return provider.Answer{Status: http.StatusServiceUnavailable,
			Body: `{"error":{"type":"server_error","message":"injected fault"}}`}
	case fault == "hang": // until the client disconnects; the request is billed then
		response.Before = func(ctx context.Context, _ int) { <-ctx.Done() }
	}
	return response
}
