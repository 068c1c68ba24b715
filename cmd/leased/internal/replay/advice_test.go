package replay

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// rows repeats a row n times. @ stands for its number.
func rows(n int, row string) (text string) {
	for i := range n {
		text += "0," + strings.ReplaceAll(row, "@", fmt.Sprint(i+1)) + " "
	}
	return text
}

func TestAdviceNeedsEvidence(t *testing.T) {
	files := parse(t, "[{name: a, keyed: true, "+onePerMinute+
		", plans: {pro: [{metric: requests, amount: 3}]}, "+
		"keys: {vip: {plan: pro}, '2001:db8::/64': {plan: pro}}}]")
	const addresses, proxy = "ip,forwarded_for", "--key forwarded_for,ip"
	for name, c := range map[string]struct{ header, rows, want string }{
		"a visitor's proxy": {addresses, rows(39, "192.0.2.@,") + rows(1, "192.0.2.1,10.1.1.1"), ""},
		"a forged header":   {addresses, rows(20, "192.0.2.@,") + rows(20, "192.0.2.1,203.0.113.@"), ""},
		"the server":        {addresses, rows(9, "192.0.2.@,10.0.0.9"), ""},
		"no address":        {addresses, rows(9, "192.0.2.@,unknown"), ""},
		"a CDN":             {addresses, rows(1, "192.0.2.1,") + rows(9, "192.0.2.1,203.0.113.@"), proxy},
		"health checks":     {addresses, rows(30, "10.0.0.1,") + rows(9, "10.0.0.1,203.0.113.@"), proxy},
		"a process ID":      {"ip", rows(2, "77"), "--pattern"},
		"a sequence number": {"key,RequestCount", rows(40, "k@,@"), ""},
		"a counter per key": {"key,count", "0,a,1 0,b,91 0,a,2 0,b,92 0,a,3 0,b,93 0,a,4 0,b,94", ""},
		"cache hits":        {"key,status,hits", "0,a,200,7 0,a,200,2", ""},
		"only ones":         {"key,count", rows(3, "a,1"), ""},
		"text":              {"key,count", "0,a,7 0,a,many", ""},
		"aggregated":        {"key,count", rows(4, "a,@") + rows(4, "a,3"), "--cost requests=count"},
		"a blank cell":      {"key,requests", "0,a,50 1,a, 2,a,70 3,a,n/a", "--cost requests=requests"},
		"decimals":          {"key,requests", "0,a,50.0 1,a,20.0", "--cost requests=requests"},
		"sorted by count":   {"key,requests", rows(20, "k@,@5"), "--cost requests=requests"},
		"a ramp":            {"key,requests", rows(20, "a,@5"), "--cost requests=requests"},
		"a query plan":      {"key,plan", "0,a,scan", ""},
		"a planned upgrade": {"key,plan", "0,a,pro 0,vip,free", ""},
		"a network's plan":  {"ip,plan", "0,::1,pro 0,2001:db8::2,free", ""},
		"plans":             {"key,plan", "0,a,free 0,vip,Pro", "--plan-field plan"},
	} {
		_, notes := summarize(run(t, files, csvLog(c.header, c.rows), Options{IPv6Prefix: 64}))
		got := regexp.MustCompile(`Warning: .*`).FindString(notes)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestKeyFallback(t *testing.T) {
	files := parse(t, "[{name: a, keyed: true, "+onePerMinute+"}]")
	for _, c := range []struct{ key, header, rows, want string }{
		{"user,ip", "user,ip,user_ip", "0,u,::1,x 0,u,::2,x 0,,::1,x 0,-,::1,x 0,,,x", "a 2/4 =2"},
		{"forwarded_for,ip", "ip,forwarded_for", "0,::1,::2 0,::2, 0,::2,unknown 0,::1,", "a 2/4 =3"},
		{"x_forwarded_for,remote_addr", "remote_addr,x_forwarded_for", `0,::1,"::2,::3" 0,[::2]:80,`,
			"a 1/2 =2"},
		{"user,ip", "user,ip", "0,192.0.2.1,::1 0,,192.0.2.1", "a 0/2 =1"},
		{"a,b", `"a,b"`, "0,x 0,x", "a 1/2 =2"},
	} {
		o := Options{Labels: map[string]string{"key": c.key}}
		if got, _ := summarize(run(t, files, csvLog(c.header, c.rows), o)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.key, got, c.want)
		}
	}
}
