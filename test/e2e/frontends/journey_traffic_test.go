//go:build integration && sdkclients

package frontends

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/test/testcluster"
)

// denials counts denied requests by key.
type denials map[string]int

func wantDenials(t *testing.T, when string, got, want denials) {
	t.Helper()
	if !maps.Equal(got, want) {
		t.Fatalf("%s: got the denials %v, want %v", when, got, want)
	}
}

// busiestMinutes returns the client address of each request in the minutes of the example log in
// which the partner, the scraper and the user are busiest.
func busiestMinutes(t *testing.T) (addresses []string) {
	line := regexp.MustCompile(`(?m)^(\S+) - - \[02/Mar/2026:09:(?:03|10|18):`)
	for _, match := range line.FindAllStringSubmatch(readFile(t, "examples/replay/access.log"), -1) {
		addresses = append(addresses, match[1])
	}
	return addresses
}

func burst(n int, address string) []string { return slices.Repeat([]string{address}, n) }

// replay returns what the guide's replay of budgets.yaml denies, for one request of each address.
func (d *deployment) replay(addresses []string) denials {
	d.t.Helper()
	var log strings.Builder
	for _, address := range addresses {
		log.WriteString(address + ` - - [02/Mar/2026:09:00:00 +0000] "GET / HTTP/1.1" 200 0` + "\n")
	}
	writeFile(d.t, d.dir, "access.log", log.String())
	_, denied := d.report("Replay a log")
	return denied
}

// report runs the guide's command that prints a replay or shadow report.
func (d *deployment) report(heading string) (requests int, denied denials) {
	d.t.Helper()
	var report struct {
		Budgets []struct {
			Requests int
			TopKeys  []struct {
				Key    string
				Denied int
			} `json:"top_keys"`
		}
	}
	out := d.shell(d.commands(heading) + " --top 0 -o json")
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		d.t.Fatalf("%v:\n%s", err, out)
	}
	denied = denials{}
	for _, b := range report.Budgets {
		requests += b.Requests
		for _, k := range b.TopKeys {
			denied[k.Key] += k.Denied
		}
	}
	return requests, denied
}

// service is a rate-limited web service that trusts the test as its load balancer or proxy.
type service struct {
	url          string
	admitted     int    // the application's status
	apiKeyHeader string // empty if the service counts by address only
}

// apiKey returns the name and value of the header that carries an API key.
func (s service) apiKey(secret string) []string {
	if s.apiKeyHeader == "Authorization" {
		secret = "Bearer " + secret
	}
	return []string{s.apiKeyHeader, secret}
}

// forgedAddresses gives each request another forged entry in X-Forwarded-For.
var forgedAddresses atomic.Uint32

// status sends a request of the client at an address.
func (s service) status(address string, headers ...string) int {
	forwarded := fmt.Sprintf("198.18.0.%d, %s", forgedAddresses.Add(1)%256, address)
	return get(s.url, slices.Concat(headers, []string{"X-Forwarded-For", forwarded})...).StatusCode
}

// await repeats a request until it gets a status, because agents learn of changes asynchronously.
func (s service) await(t *testing.T, status int, address string, headers ...string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprint("status ", status, " for ", address), func() bool {
		return s.status(address, headers...) == status
	})
}

// sendAll sends one request for each address. Four clients send at a time, each in sequence.
func (s service) sendAll(t *testing.T, addresses []string, headers ...string) denials {
	byKey := map[string][]string{}
	for _, address := range addresses {
		key := address
		if ip := netip.MustParseAddr(address); ip.Is6() {
			key = netip.PrefixFrom(ip, 64).Masked().String()
		}
		byKey[key] = append(byKey[key], address)
	}
	var mu sync.Mutex
	var clients errgroup.Group
	clients.SetLimit(4)
	denied := denials{}
	for key, requests := range byKey {
		clients.Go(func() error {
			for _, address := range requests {
				if status := s.status(address, headers...); status == http.StatusTooManyRequests {
					mu.Lock()
					denied[key]++
					mu.Unlock()
				} else if status != s.admitted {
					return fmt.Errorf("%s got status %d, want %d or 429", address, status, s.admitted)
				}
			}
			return nil
		})
	}
	if err := clients.Wait(); err != nil {
		t.Fatal(err)
	}
	return denied
}
