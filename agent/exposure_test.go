package agent

import (
	"context"
	"net"
	"testing"
)

type addressedListener struct {
	net.Listener
	address net.Addr
}

func (l addressedListener) Addr() net.Addr { return l.address }

// listenAt makes the in-memory listeners report a TCP address with port 8080.
func (f *fixture) listenAt(ip string) {
	listen := f.daemon.Listen
	f.daemon.Listen = func(ctx context.Context, network, address string) (net.Listener, error) {
		l, err := listen(ctx, network, address)
		return addressedListener{l, &net.TCPAddr{IP: net.ParseIP(ip), Port: 8080}}, err
	}
}

func TestAWebPageCannotSpend(t *testing.T) {
	inBubble(t, func(_ *testing.T, f *fixture) {
		f.listenAt("127.0.0.1")
		f.config.AllowedHosts = []string{"http"}
		f.withEnvoy()
		f.start()
		const own, foreign = "http://http:8080", "http://metrics:8080"
		for _, c := range [][2]string{{"/v1/check", checkAPI}, {"/json", checkEnvoy}, {"/json", ""},
			{"/v1/auth/api", ""}, {"/v1/auth/api", "x"}, {"/v1/declare", "{}"}} {
			f.want(403, "web pages", own+c[0], c[1], "Sec-Fetch-Site", "cross-site")
			f.want(403, "web pages", own+c[0], c[1], "Origin", "https://page.example")
			f.want(403, "--allow-host", foreign+c[0], c[1], "X-Forwarded-For", "203.0.113.9")
		}
		f.want(403, "--allow-host", foreign+"/metrics", "")
		f.want(200, "OK", foreign+"/healthcheck", "")
		f.wantMetric("leased_agent_browser_rejections_total 19")
		f.want(200, "", own+"/v1/auth/api", "", "X-Forwarded-For", "203.0.113.9",
			"Sec-Fetch-Site", "cross-site")
		f.want(200, `"remaining":0`, own+"/v1/check", checkAPI)
	})
}
