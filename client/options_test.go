package client

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
)

func TestNewRefusesNonsense(t *testing.T) {
	for name, test := range map[string]struct {
		endpoints []string
		opts      []Option
	}{
		"no endpoints":     {nil, nil},
		"no port":          {[]string{"10.0.0.1"}, nil},
		"no host":          {[]string{":7070"}, nil},
		"unknown resolver": {[]string{"a:1", "\x00://x"}, nil},
		"misspelt scheme":  {[]string{"dsn:///a:1"}, nil},
		"a URL":            {[]string{"http://a:1"}, nil},
		"port of no one":   {[]string{"a:0"}, nil},
		"large port":       {[]string{"a:71010"}, nil},
		"path after port":  {[]string{"a:1/b"}, nil},
		"two in one":       {[]string{"a:1,b:1"}, nil},
		"blank in a name":  {[]string{"a b:1"}, nil},
		"call timeout":     {[]string{"a:1"}, []Option{WithCallTimeout(0)}},
		"drift":            {[]string{"a:1"}, []Option{WithDrift(200_001)}},
		"logger":           {[]string{"a:1"}, []Option{WithLogger(nil)}},
	} {
		c, err := New(test.endpoints, test.opts...)
		if err == nil {
			t.Errorf("%s: accepted", name)
			if err := c.Close(context.Background()); err != nil {
				t.Error(err)
			}
			continue
		}
		wantErr(t, err, ErrInvalid)
	}
}

func TestAccountOfOptions(t *testing.T) {
	for _, test := range []struct {
		opts      []LimiterOption
		want, err string
	}{
		{nil, "", ""},
		{[]LimiterOption{WithKey("k")}, "k", ""},
		{[]LimiterOption{WithLabels(map[string]string{"team": "a", "org": "b"})}, "org=b,team=a", ""},
		{[]LimiterOption{WithLabels(map[string]string{"org": "b"}), WithKey("k")}, "key=k,org=b", ""},
		{[]LimiterOption{WithLabels(map[string]string{"key": "b"}), WithKey("k")}, "",
			"mutually exclusive"},
		{[]LimiterOption{WithLabels(map[string]string{"Org": "b"})}, "", `labels: "Org" is not allowed`},
		{[]LimiterOption{WithPriority(budget.PriorityHigh), WithKey("k")}, "k", ""},
		// Once, it was sent until the deadline, and with it the batch that it was in.
		{[]LimiterOption{WithKey("caf\xe9")}, "", `key: "caf\xe9" is not allowed`},
		{[]LimiterOption{WithPriority("urgent")}, "", `priority: "urgent" is not allowed`},
		{[]LimiterOption{WithLabels(map[string]string{"org": ""})}, "", `labels.org: "" is not allowed`},
	} {
		o := limiterOptions{}
		for _, set := range test.opts {
			set(&o)
		}
		got, err := o.account()
		if got.String() != test.want || (err != nil) != (test.err != "") ||
			err != nil && (!errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), test.err)) {
			t.Errorf("got %q, %v, want %q, %s", got, err, test.want, test.err)
		}
	}
}
