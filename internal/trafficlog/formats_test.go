package trafficlog

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

const (
	albEnd = ` 10.0.0.2:80 0.001 0.002 -1 200 - 90 5 "GET https://shop.example:443/a?b HTTP/1.1" ` +
		`"curl/8" - -`
	haproxyMiddle = ` [14/Mar/2025:09:26:53.000] web~ app/<NOSRV> 0/-1/1/2/+3 200 +5 - - ---- ` +
		`1/1/0/0/0 0/0 `
	envoyBegin = "[" + t0 + `] "GET /a?b HTTP/2" 200 - `
	istioRest  = ` 0 5 3 - "-" "curl/8" "id" "shop.example" "10.0.0.2:80" outbound|80||a 10.0.0.3:1 ` +
		`10.0.0.3:80 192.0.2.1:4011 - default`
	iisFields = "#Fields: date time s-ip cs-method cs-uri-stem c-ip cs(User-Agent) sc-status sc-bytes"
)

// balancerLogs have one request each. Every test also reads its time, which is t0.
var balancerLogs = map[string]struct{ format, lines, fields, want string }{
	"ALB": {"alb", "h2 " + t0 + " app/a/1 192.0.2.1:4011" + albEnd + ` arn "Root=1" "-" "-" 0 ` + t0 +
		` "forward" "-" "-" "10.0.0.2:80" "200" "-" "-" TID_1`, web + " host", webWant + "|shop.example"},
	"ALB IPv6":   {"alb", "https " + t0 + " a 2001:db8::1:4011" + albEnd, "ip", "2001:db8::1"},
	"ALB [IPv6]": {"alb", "https " + t0 + " a [2001:db8::1]:4011" + albEnd, "ip", "2001:db8::1"},
	"ELB":        {"elb", t0 + " shop 192.0.2.1:4011" + albEnd, web, webWant},
	"ELB TCP": {"elb", t0 + ` shop 192.0.2.1:1 - -1 -1 -1 - - 9 5 "- - - " "-" - -`, web,
		"192.0.2.1||||5|"},
	"HAProxy": {"haproxy", "192.0.2.1:4011" + haproxyMiddle + `"GET https://a.example/a?b HTTP/2.0"`,
		"ip path status #bytes #duration", "192.0.2.1|/a|200|5|3"},
	"NLB": {"nlb", "tls 2.0 " + t0 + " net/a/1 b 192.0.2.1:1 10.0.0.2:443 5 2", "ip", "192.0.2.1"},
	"HAProxy default": {"haproxy", t0 + " lb haproxy[7]: Connect from 192.0.2.1:1 to ::1:80 (a/HTTP)",
		"ip", "192.0.2.1"},
	"HAProxy httpslog": {"haproxy", "::ffff:192.0.2.1:80" + haproxyMiddle +
		`{k|a b} {c} "GET /a HTTP/1.1" 0/0/0/0/0 a/TLSv1.3/b`, "ip path request_headers",
		"::ffff:192.0.2.1|/a|k|a b"},
	"HAProxy truncated": {"haproxy", "2001:db8::1:80" + haproxyMiddle + `"GET /a?bbb`, "ip path",
		"2001:db8::1|/a"},
	"HAProxy TCP": {"haproxy",
		"192.0.2.1:1 [14/Mar/2025:09:26:53.000] db db/a 0/0/7 5 -- 1/1/0/0/0 0/0",
		"ip #bytes #duration", "192.0.2.1|5|7"},
	"Envoy": {"envoy", envoyBegin + `0 5 3 - "192.0.2.1,10.0.0.1" "a "b" c" "id" "shop.example" "-"`,
		web + " forwarded_for", `192.0.2.1|GET|/a|200|5|a "b" c|192.0.2.1`},
	"Istio":     {"istio", envoyBegin + `via_upstream - "-"` + istioRest, web, webWant},
	"Istio 1.8": {"istio", envoyBegin + `"-"` + istioRest, web, webWant},
	"Heroku": {"heroku", t0 + ` heroku[router]: at=error code=H12 desc="Request timeout" method=GET ` +
		`path="/a?b" host=shop.example request_id=1 fwd="192.0.2.1, 10.0.0.1" dyno= connect= ` +
		`service=3ms status=503 bytes= protocol=https`, "ip path status", "192.0.2.1|/a|503"},
	"CloudFront": {"w3c", "#Version: 1.0\n#Fields: date time sc-bytes c-ip cs-method cs(Host) " +
		"cs-uri-stem sc-status cs(User-Agent) x-host-header\n2025-03-14\t09:26:53\t5\t192.0.2.1\tGET\t" +
		"d.example\t/a\t200\tcurl/8\tshop.example", web + " host", webWant + "|shop.example"},
	"IIS": {"w3c", "#Software: IIS\n#Fields: date time c-ip\n#Date: 2025-03-14 09:00:00\n" +
		iisFields + "\n2025-03-14 09:26:53 10.0.0.2 GET /a 192.0.2.1 curl/8 200 5", web, webWant},
	"Cloudflare": {"json", `{"ClientIP":"192.0.2.1","ClientRequestMethod":"GET","ClientRequestURI":` +
		`"/a?b","EdgeEndTimestamp":1741944414000000000,"EdgeStartTimestamp":1741944413000000000,` +
		`"EdgeResponseStatus":200,"EdgeResponseBytes":5,"ClientRequestUserAgent":"curl/8"}`,
		web, webWant},
	"Google Cloud": {"json", `{"httpRequest":{"remoteIp":"192.0.2.1","requestMethod":"GET",` +
		`"status":200,` +
		`"requestUrl":"https://shop.example/a?b","responseSize":"5","userAgent":"curl/8"},` +
		`"receiveTimestamp":"` + t1 + `","timestamp":"` + t0 + `"}`, web + " host",
		webWant + "|shop.example"},
	"Caddy console": {"json", "2025/03/14 09:26:53.000\tINFO\thttp.log.access\thandled request\t" +
		`{"request": {"remote_ip": "192.0.2.1"}, "status": 200}`, "ip", "192.0.2.1"},
	"nginx":      {"combined", "192.0.2.1 - -" + request, web + " ?host", webWant + "|"},
	"nginx IPv6": {"combined", "2001:db8::1 - -" + request, "ip", "2001:db8::1"},
	"vhost_combined": {"combined", "shop.example:443 192.0.2.1 - -" + request, "ip host",
		"192.0.2.1|shop.example"},
	"host first": {"combined", "shop.example - 192.0.2.1 - u" + request, "ip host user",
		"192.0.2.1|shop.example|u"},
	"old ingress-nginx": {"combined", "10.0.0.1 - [192.0.2.1] - -" + request, "ip forwarded_for user",
		"10.0.0.1|192.0.2.1|"},
	"host as user": {"combined", "192.0.2.1 - shop.example -" + request, "ip", "192.0.2.1"},
	"forwarded as user": {"combined", "10.0.0.1 - 192.0.2.1, 10.0.0.2 -" + request,
		"ip forwarded_for", "10.0.0.1|192.0.2.1"},
	"request ID": {"combined", "192.0.2.1 - req123 - u" + request, "ip user", "192.0.2.1|u"},
	"Traefik": {"combined", "192.0.2.1 - -" + request + ` 7 "web@docker" "http://10.0.0.2" 3ms`,
		web + " extra2", webWant + "|web@docker"},
}

// wrappers put a line in place of %s, or as a JSON string in place of %q. Their time is t1.
var wrappers = []string{"%s", "web-1  | %s", "\x1b[36mweb_1  |\x1b[0m %s", "web-1 | " + t1 + " %s",
	"[pod/web-1/proxy] %s", "[pod/web-1/proxy] " + t1 + " %s", t1 + " %s", t1 + " stdout F %s",
	"Mar  4 09:26:54 10.0.0.9 web[77]: %s", "<134>Mar 14 09:26:54 web: %s", t1 + " web1 web[77]: %s",
	"Fri 2025-03-14 09:26:54 UTC web1 web[77]: %s", "1741944414.000001 web1 web[77]: %s",
	"<190>1 " + t1 + " 10.0.0.9 web 77 - - %s", "99 <190>1 " + t1 + ` a b - - [c d="e f"][g] %s`,
	"Mar 14 09:26:54 2001:db8::9 web: %s", "logs/a.log:%s",
	`{"log":%q,"stream":"stdout","time":"` + t1 + `"}`,
	`{"__REALTIME_TIMESTAMP":"1741944414000000","_PID":"77","MESSAGE":%q}`}

func wrap(wrapper, lines string) (text string) {
	for line := range strings.SplitSeq(lines, "\n") {
		text += replace(wrapper, "%s", line, "%q", string(must(json.Marshal(line+"\n")))) + "\n"
	}
	return text
}

// Each log also has a line that is not a request.
func TestEveryFormatInEveryWrapper(t *testing.T) {
	for name, tc := range balancerLogs {
		if got := result(tc.lines, tc.fields, Options{Format: tc.format}); got != t0+"|"+tc.want {
			t.Errorf("%s with --format: got %s, want %s", name, got, tc.want)
		}
		for _, wrapper := range wrappers {
			text := wrap(wrapper, tc.lines+"\nworker 10.0.0.7 - started")
			r, err := Open([]string{"-"}, strings.NewReader(text), Options{})
			if err != nil {
				t.Fatalf("%s in %q: %v", name, wrapper, err)
			}
			records, err := readAll(r, tc.fields)
			got := fmt.Sprint(r.Files()[0].Format, records, r.Summary().Unreadable, err)
			if want := fmt.Sprint(tc.format, []string{t0 + "|" + tc.want}, 1, nil); got != want {
				t.Errorf("%s in %q: got %s, want %s", name, wrapper, got, want)
			}
		}
	}
}

func TestUnknownPrefixes(t *testing.T) {
	for name, tc := range balancerLogs {
		if tc.format == FormatW3C || name == "Caddy console" {
			continue
		}
		if got := result(wrap("web-1 proxy %s", tc.lines), "ip", Options{}); !strings.HasPrefix(
			t0+"|"+tc.want, got) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestW3CColumnsMustMatch(t *testing.T) {
	const row = "2025-03-14 09:26:53 10.0.0.2 GET /a 192.0.2.1 curl/8 200 5"
	text := row + "\n" + iisFields + "\n" + row + "\n" + row + " 9\n" + row[:len(row)-2]
	if records, s, err := readText(text, "ip", Options{}); len(records) != 1 || s.Unreadable != 3 {
		t.Errorf("got %q, %+v, %v", records, s, err)
	}
}

func TestPatterns(t *testing.T) {
	for _, tc := range []struct{ pattern, line, fields, want string }{
		{`$remote_addr [$time_local] $host "$request" $upstream_status key=$http_x_api_key`,
			`::1 [14/Mar/2025:09:26:53 +0000] a "GET /\x22 HTTP/1.1" 502, 200 key=k`,
			"ip path upstream_status http_x_api_key", t0 + `|::1|/"|502, 200|k`},
		{"$time_local $user", "web-1 | 14/Mar/2025:10:26:53 +0100 u", "user", t0 + "|u"},
		{"$date $time ${ip:endpoint}", "2025-03-14 09:26:53 ::1:80", "ip", t0 + "|::1"},
		{`$msec\t$user_agent\t$_\t${user:text}`, "1741944413.000\ta b\t\tc d", "user_agent user",
			t0 + "|a b|c d"},
		{"$user|$ip", t0 + " stdout F u|::1", "ip", t0 + "|::1"},
		{"$user $time", "a:b " + t0, "user", t0 + "|a:b"},
		{"$time $ip", t0 + " 77", "ip", "1: line does not match --pattern"},
		{"%h %t", "a", "", "--pattern has 0 fields"},
		{"$host$uri", "a", "", "no text between $host and $uri"},
		{"${time:date}", "a", "", `has the type "date"`},
		{strings.Repeat("${_:text} ", 30) + "$time;", strings.Repeat("a ", 9999), "", "does not match"},
	} {
		got := result(tc.line, tc.fields, Options{Pattern: tc.pattern})
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.pattern, got, tc.want)
		}
	}
}

func TestDetectionOfMixedContent(t *testing.T) {
	const (
		stamp   = `{"time":"` + t1 + `",`
		outer   = stamp + `"user":"outer","stream":"stdout","log":%q}`
		docker  = stamp + `"stream":"stdout","log":%q}`
		connect = "err Connect from 192.0.2.1:5 to x"
	)
	compose := func(object string) string {
		return "web-1  | " + line1 + strings.Repeat("app-1  | "+object+"\n", 2)
	}
	for _, tc := range []struct{ text, want string }{
		{compose(stamp + `"user":"app"}`), "b"},
		{compose(`{"t":{"$date":"` + t1 + `"},"msg":"x"}`), "b"},
		{compose(stamp + `"user":"app","request_method":"GET"}`), "app"},
		{"time,user,msg\n" + t1 + ",csv," + connect + "\n" + t1 + ",csv,ok", "csv"},
		{"time,user,msg\n" + t1 + ",csv," + connect, "csv"},
		{"time | user | meta\n" + t1 + ` | csv | {"a":1}`, "csv"},
		{"app-1  | time\nweb-1  | " + line1, "b"},
		{wrap(outer, `{"path":"/"}`), "outer"},
		{wrap(outer, stamp+`"user":"inner"}`), "inner"},
		{wrap(docker, `{"user":"inner"}`), "inner"},
	} {
		if got := result(tc.text, "user", Options{}); !strings.HasPrefix(got, t1+"|"+tc.want) {
			t.Errorf("%s: got %s, want the user %s", tc.text, got, tc.want)
		}
	}
}

func TestResolution(t *testing.T) {
	for times, want := range map[string]string{"time @09:26": "1m0s", "time @09:26:00": "1s",
		"time @09:26 @09:26:53": "1s", "time @09:26:53 @09:26:53.5": "0s", "time @09:26:53.000Z": "0s",
		"time_s 0 1": "1s", "time_ms 0 1000": "0s", "time 1741944413.000": "0s",
		"time 1741944413000": "0s"} {
		text := replace(times+" ", " ", ",user\n", "@", "2025-03-14T")
		r := must(Open([]string{"-"}, strings.NewReader(text), Options{}))
		if got := fmt.Sprint(must(r.Next()).Resolution); got != want {
			t.Errorf("%s: got %s, want %s", times, got, want)
		}
	}
}
