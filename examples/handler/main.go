// Handler is a web server with a rate limit per user that all of its replicas share. Each request
// counts against its address, and against its Api-Key header if it has one. docs/integrations/go.md
// describes the middleware. The arguments are API addresses; the default is that of leased dev,
// whose example budgets include "users".
//
//	leased dev
//	go run ./examples/handler
//	curl -i -H 'Api-Key: ann' http://127.0.0.1:8081
package main

import (
	"flag"
	"fmt"
	"log"
	"net/http"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/middleware"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8081", "address to listen on")
	flag.Parse()
	endpoints := flag.Args()
	if len(endpoints) == 0 {
		endpoints = []string{"127.0.0.1:7101"}
	}
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	// The web UI and the usage history show keys, so a secret must be hashed.
	apiKey := middleware.Hashed(middleware.Header("Api-Key"))
	users, err := middleware.New(c, middleware.Config{Rules: []middleware.Rule{
		// A client can invent API keys, but not addresses. Behind proxies, pass their number.
		{Budget: "users", Key: middleware.ClientIP(0)},
		{Budget: "users", Key: apiKey, Optional: true},
	}})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(*address, users.Handler(http.HandlerFunc(hello))))
}

func hello(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") }
