// Fakeprovider serves the fake LLM provider of package provider, so that the gateway can be tried
// without an API key. It replies "Hello world" to every prompt, and returns status 429 above its
// rate limits. GET /stats reports how many requests it has accepted and rejected.
//
//	go run ./test/provider/fakeprovider -rpm 5 -tpm 10000
package main

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/leased-io/leased/test/provider"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:8090", "address to listen on")
	rpm := flag.Int64("rpm", 0, "requests per minute for each model; 0 means no limit")
	tpm := flag.Int64("tpm", 0, "tokens per minute for each model; 0 means no limit")
	flag.Parse()
	fake := provider.New(provider.Config{
		Limits: map[string]provider.Limit{"": {Requests: *rpm, Tokens: *tpm}},
	})
	mux := http.NewServeMux()
	mux.Handle("/", fake)
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, _ *http.Request) {
		r := fake.Report()
		fmt.Fprintf(w, "accepted %d, rejected %d, tokens %d\n", r.Calls, r.Refused, r.Tokens)
	})
	server := &http.Server{Addr: *listen, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	fmt.Fprintln(os.Stderr, "fakeprovider:", server.ListenAndServe())
	os.Exit(1)
}
