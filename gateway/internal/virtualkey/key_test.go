package virtualkey

import "testing"

func TestAllowsModel(t *testing.T) {
	for _, tt := range []struct {
		pattern, model string
		want           bool
	}{
		{"gpt-4o", "gpt-4o", true},
		{"gpt-4o", "gpt-4o-mini", false},
		{"gpt-4o", "", false},
		{"gpt-*", "gpt-4o", true},
		{"gpt-*", "my-gpt-4o", false},
		{"*-mini", "openai/gpt-4o-mini", true},
		{"*-mini", "o3-mini-high", false},
		{"*claude-*-4*", "us.anthropic.claude-sonnet-4-5", true},
		{"*claude-*-4*", "claude-4", false},
		{"ab*ba", "aba", false},
		{"*", "", true},
	} {
		key := Key{Models: []string{"other", tt.pattern}}
		if got := key.AllowsModel(tt.model); got != tt.want {
			t.Errorf("%q allows %q: got %t, want %t", tt.pattern, tt.model, got, tt.want)
		}
	}
}
