package trafficlog

import (
	"strings"
	"testing"
)

const (
	stamp   = " [14/Mar/2025:09:26:53 +0000] "
	request = stamp + `"GET /a?b=c HTTP/1.1" 200 5 "-" "curl/8"`
	web     = "ip method path status #bytes user_agent"
	webWant = "192.0.2.1|GET|/a|200|5|curl/8"
)

var serverLogs = map[string]struct{ line, fields, want string }{
	"combined": {"192.0.2.1 - -" + request, web, webWant},
	"syslog":   {"Mar 14 09:26:53 web nginx[7]: 192.0.2.1 - -" + request, web, webWant},
	"identd":   {"192.0.2.1 id u" + request, "ip user", "192.0.2.1|u"},
	"proxied":  {"192.0.2.1, 192.0.2.9 - -" + request, web, webWant},
	"vhost": {"example.com:443 2001:db8::1 - a b" + request, "host ip user",
		"example.com|2001:db8::1|a b"},
	"main": {"::1 - -" + request + ` "192.0.2.7, 192.0.2.8"`, "ip forwarded_for", "::1|192.0.2.7"},
	"ingress-nginx": {"192.0.2.1 - -" + request + " 80 0.1 [web-80] [] a:1, b:1 0, 5 0, 0 502, 200 f",
		"extra3 extra9 ?forwarded_for", "web-80|f|"},
	"escapes": {`::1 - zo\xC3\xA9` + stamp + `"GET /\x22 HTTP/1.1" 200 - "" "a \"b\" \\"`,
		"user path #bytes user_agent", `zoé|/"|0|a "b" \`},
	"no request": {`::1 - ""` + stamp + `"-" 408 -`, "user method path status", "|||408"},
	"TLS":        {"::1 - -" + stamp + `"\x16\x03 \x01" 400 9`, "method path status", "||400"},
	"nginx JSON": {`{"request_time":0.1,"time_local":"14/Mar/2025:09:26:53 +0000","status":"200",` +
		`"remote_addr":"192.0.2.1","request":"GET /a?b HTTP/2.0","body_bytes_sent":"5",` +
		`"http_user_agent":"curl\x2F8"}`, web, webWant},
	"Caddy": {`{"ts":1741944413.0,"request":{"remote_ip":"::1","client_ip":"192.0.2.1","method":` +
		`"GET","uri":"/a?b","headers":{"User-Agent":["curl/8"],"X-Key":["k"]}},"size":5,"status":200}`,
		web + " request.headers.x-key", webWant + "|k"},
	"Caddy's other messages": {`{"ts":1741944412,"logger":"tls"}` + "\n" +
		`{"ts":1741944413,"logger":"http.log.access.log0","status":200}`, "status", "200"},
	"Traefik": {`{"ClientHost":"192.0.2.1","DownstreamContentSize":5,"DownstreamStatus":200,` +
		`"RequestMethod":"GET","RequestPath":"/a","StartUTC":"` + t0 + `","time":"` + t1 +
		`","request_User-Agent":"curl/8"}`, web, webWant},
	"Envoy": {`{"start_time":"` + t0 + `","downstream_remote_address":"[::1]:80","user_agent":null,` +
		`"method":"GET","path":"/a","response_code":200,"bytes_sent":5}`, web, "::1|GET|/a|200|5|"},
	"CSV with a #Fields header": {"#Software: x\n#Fields: time,ip\n" + t0 + ",::1", "ip", "::1"},
	"CSV after a #Fields line":  {"#Fields: see below\ntime;ip\n" + t0 + ";::1", "ip", "::1"},
	"dotted names": {`{"@timestamp":"` + t0 + `","client.ip":"::1","a":{"b.c":[]}}`, "ip a.b.c",
		"::1|"},
	"LLM usage": {`{"created":1741944413,"usage":{"prompt_tokens":3,"completion_tokens":4.0}}`,
		"#tokens", "7"},
	"two providers": {`{"ts":1741944413,"usage":{"prompt_tokens":3,"total_tokens":9}}` + "\n" +
		`{"ts":1741944413,"usage":{"input_tokens":1,"cache_read_input_tokens":2,"output_tokens":4}}`,
		"#input_tokens #tokens", "3|9\n" + t0 + "|1|7"},
	"gateway": {`{"time":"` + t1 + `","level":"INFO","msg":"request","id":"1","protocol":"HTTP/2.0",` +
		`"duration_ms":1000,"labels":{"team":"a"},"cache_read_tokens":2,"dollars":1e-06}`,
		"team #tokens #output_tokens #dollars", "a|2|0|0.000001"},
}

func TestServerLogs(t *testing.T) {
	for name, tc := range serverLogs {
		if got := result(tc.line, tc.fields, Options{}); got != t0+"|"+tc.want {
			t.Errorf("%s: got %s, want %s|%s", name, got, t0, tc.want)
		}
	}
}

func TestClientFields(t *testing.T) {
	for prefix, want := range map[string]string{
		"a.log:192.0.2.1":                 "|192.0.2.1||",
		"my logs/a.1:2001:db8::1":         "|2001:db8::1||",
		"a.log:::1":                       "|::1||",
		"a.log:example.com:443 192.0.2.1": "|192.0.2.1||example.com",
		"a.log:7:192.0.2.1":               errLineNumber.hint,
		"7:2001:db8::1":                   errLineNumber.hint,
		"fe80::1%eth0":                    "|fe80::1%eth0||",
		"64:ff9b::1":                      "|64:ff9b::1||",
		"[::1]:80":                        "|::1||",
		`"192.0.2.1, 10.0.0.1"`:           "|192.0.2.1||",
		"192.0.2.1, 10.0.0.1 ::1":         "|::1|192.0.2.1|192.0.2.1",
		`web "192.0.2.1,10.0.0.1" ::1`:    "|::1|192.0.2.1|web",
		"- ::1":                           "|::1||",
		"10.0.0.1:80 ::1":                 "|::1||10.0.0.1",
		"09:26:53 ::1":                    "|::1||09:26:53",
	} {
		got := result(prefix+" - -"+request, "ip ?forwarded_for ?host", Options{})
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %s, want %s", prefix, got, want)
		}
	}
}

func TestDefaultKey(t *testing.T) {
	for text, want := range map[string]string{line0: "ip", table: "user", "time\n" + t0: "",
		replace(table, "bytes", "API Key"): "key"} {
		r := must(Open([]string{"-"}, strings.NewReader(text), Options{}))
		if got := r.DefaultKey(); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for _, tc := range []struct{ numbers, decimal, want string }{
		{"1,234,567;1,234;1.234;$0.50;.5;1.5E+3", "", "1234567;1234;1.234;0.5;0.5;1500"},
		{"0,123;1.234;1\u202f234,5;1'234", "", "0.123;1234;1234.5;1234"},
		{"1,234", "comma", "1.234"},
		{"1,234;1,5", "point", "1234;" + errNumber.cause},
		{"1.234", "", errAmbiguousNumber.cause},
		{"1.5;1,5", "", "1.5;" + errMixedMarks.cause},
		{"$;.;1e999;NaN;1 2;1", "", strings.Repeat(errNumber.cause+";", 5) + "1"},
	} {
		p := newNumberParser(tc.decimal, false)
		var got []string
		for text := range strings.SplitSeq(tc.numbers, ";") {
			out, problem := p.append(nil, []byte(text))
			if problem != nil {
				out = []byte(problem.cause)
			}
			got = append(got, string(out))
		}
		if strings.Join(got, ";") != tc.want {
			t.Errorf("%s: got %q, want %s", tc.numbers, got, tc.want)
		}
	}
}
