package wildcard

import "testing"

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		want          bool
	}{
		{"gpt-4o", "gpt-4o", true},
		{"gpt-4o", "gpt-4o-mini", false},
		{"gpt-*", "gpt-", true},
		{"gpt-*", "my-gpt-4", false},
		{"*", "", true},
		{"", "a", false},
		{"meta/*-instruct", "meta/llama/3-instruct", true},
		{"a*b*c", "acb", false},
		{"a*b*c", "abcbc", true},
		{"ab*ba", "aba", false},
	} {
		if got := Match(c.pattern, c.text); got != c.want {
			t.Errorf("Match(%q, %q) = %t, want %t", c.pattern, c.text, got, c.want)
		}
	}
}
