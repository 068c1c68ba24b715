//go:build integration && sdkclients

package frontends

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/leased-io/leased/test/testcluster"
)

// receivedURIHeader and receivedForHeader are the response headers in which the application echoes
// the request URI and X-Forwarded-For.
const (
	receivedURIHeader = "X-Received-Uri"
	receivedForHeader = "X-Received-For"
)

// proxy is an example of deploy/proxies.
type proxy struct {
	file string
	// command returns the command line. config is the example, with the addresses of the test.
	command func(t *testing.T, dir, config, address string) []string
	ready   func(address string) bool
	// These are the edits that the example's comments and the manual describe, as pairs of old and
	// new text. The load balancer is the test itself.
	loadBalancer, uploads, failOpen, timeout []string
	// hops is the application's number of trusted hops behind the load balancer.
	hops int
}

var nginx = proxy{
	file:    "nginx.conf",
	command: nginxCommand,
	ready:   listens,
	loadBalancer: []string{"#set_real_ip_from 10.0.0.0/8", "set_real_ip_from 127.0.0.1",
		"#real_ip_header", "real_ip_header"},
	uploads:  []string{"location / {", "location / { client_max_body_size 20m;"},
	failOpen: []string{"#error_page", "error_page"},
	timeout:  []string{"read_timeout 3s", "read_timeout 20ms"},
	hops:     1,
}

var caddy = proxy{
	file: "Caddyfile",
	command: func(_ *testing.T, _, config, _ string) []string {
		return []string{"caddy", "run", "--config", config}
	},
	ready: listens,
	loadBalancer: []string{"#trusted_proxies 10.0.0.0/8", "trusted_proxies 127.0.0.1",
		"#header_up", "header_up", "optional=true", "optional=true/hops=2"},
	failOpen: []string{"#import", "import"},
	timeout:  []string{"header_timeout 3s", "header_timeout 20ms"},
	hops:     2,
}

func nginxCommand(t *testing.T, dir, config, _ string) []string {
	temporary := ""
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		temporary += fmt.Sprintf("%s_temp_path %s/%[1]s;", kind, dir)
	}
	main := fmt.Sprintf("daemon off; master_process off; pid %s/pid; events {} "+
		"http { access_log off; %s include %s; }", dir, temporary, config)
	program, _ := exec.LookPath("nginx")
	return []string{cmp.Or(program, "/usr/sbin/nginx"), "-e", "stderr", "-c",
		writeFile(t, dir, "main.conf", main)}
}

// start runs the example, and returns its URL. edits are pairs of old and new text.
func (p proxy) start(t *testing.T, agent, app string, edits ...string) string {
	t.Helper()
	dir, address := t.TempDir(), testcluster.ReserveAddress(t)
	text := replace(t, readFile(t, "deploy/proxies/"+p.file), edits...)
	text = strings.NewReplacer("127.0.0.1:8000", address, "127.0.0.1:8080", agent,
		"127.0.0.1:9000", app).Replace(text)
	args := p.command(t, dir, writeFile(t, dir, p.file, text), address)
	start(t, []string{"XDG_CONFIG_HOME=" + dir, "XDG_DATA_HOME=" + dir}, args[0], args[1:]...)
	testcluster.Eventually(t, "the proxy serves", func() bool { return p.ready(address) })
	return "http://" + address
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	return err == nil && conn.Close() == nil
}

func echo(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(receivedURIHeader, r.RequestURI)
	w.Header().Set(receivedForHeader, r.Header.Get("X-Forwarded-For"))
}

// twoRequests is a budget file whose window does not end during a test.
const twoRequests = `budgets:
  - {name: api, keyed: true, limits: [{metric: requests, amount: 2, per: 30d}]}`

// behindLoadBalancer is the proxy as a front end of the rollout.
func (p proxy) behindLoadBalancer(d *deployment) service {
	url := p.start(d.t, d.agent.http, serve(d.t, http.HandlerFunc(echo)), p.loadBalancer...)
	return service{url: url, admitted: http.StatusOK, apiKeyHeader: "X-Api-Key"}
}
