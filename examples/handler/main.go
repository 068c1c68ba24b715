// Handler is a web server with a rate limit per user that all of its replicas share. The Api-Key
// header identifies the user. docs/tutorial-web-service.md walks through it.
//
//	echo "budgets: [{name: users, keyed: true, limits: [{metric: requests, amount: 3, per: 1m}]}]" |
//		leased budget apply -f -
//	go run ./examples/handler 127.0.0.1:7101
//	curl -i -H 'Api-Key: ann' http://127.0.0.1:8081
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/leased-io/leased/client"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8081", "address to listen on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *address, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "handler:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, address string, endpoints []string) (err error) {
	c, err := client.New(endpoints)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close(ctx)) }() // returns unused credits
	users, err := c.Keyed(ctx, "users")
	if err != nil {
		return err
	}
	server := &http.Server{
		Addr: address, Handler: limited(users, http.HandlerFunc(hello)),
		ReadHeaderTimeout: 10 * time.Second,
	}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe() }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	return server.Shutdown(last) // waits for requests in progress
}

func hello(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") }

// limited is middleware that passes a request to next only if it is within its user's rate limit.
// It reports the state of the limit in RateLimit headers.
func limited(users *client.KeyedLimiter, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d, err := users.For(r.Header.Get("Api-Key")).Decide(r.Context(), 1)
		if q := d.Quota(); q.Known() {
			w.Header().Set("RateLimit-Limit", fmt.Sprint(q.Limit))
			w.Header().Set("RateLimit-Remaining", fmt.Sprint(q.Remaining))
			w.Header().Set("RateLimit-Reset", seconds(q.Reset))
		}
		switch {
		case err != nil: // the request was cancelled, or too many requests are waiting
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case d.Allowed():
			next.ServeHTTP(w, r)
		case d.Verdict == client.Denied:
			if d.RetryAfter > 0 { // 0 means unknown
				w.Header().Set("Retry-After", seconds(d.RetryAfter))
			}
			http.Error(w, d.Err().Error(), http.StatusTooManyRequests)
		case d.Verdict == client.Invalid:
			http.Error(w, "the Api-Key header is missing or malformed", http.StatusUnauthorized)
		default:
			http.Error(w, d.Err().Error(), http.StatusServiceUnavailable)
		}
	})
}

// seconds formats d as whole seconds, rounded up.
func seconds(d time.Duration) string {
	return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10)
}
