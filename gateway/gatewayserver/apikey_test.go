package gatewayserver

import (
	"path/filepath"
	"testing"
	"testing/synctest"
)

// TestAPIKeyFileEncodings checks that line endings and byte order marks are not part of the key.
func TestAPIKeyFileEncodings(t *testing.T) {
	for _, text := range []string{
		"sk-1", "sk-1\r\n", "\ufeffsk-1\n", "\xff\xfes\x00k\x00-\x001\x00\n\x00",
	} {
		file := filepath.Join(t.TempDir(), "key")
		writeFile(t, file, []byte(text))
		c := newConfig()
		c.Upstream, c.KeyFile = "https://api.openai.com", file
		if s, err := New(c); err != nil || s.GatewayConfig().CurrentKey() != "sk-1" {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

// TestAPIKeyRotation checks that a running gateway uses a new key, and keeps the last valid one.
func TestAPIKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "key")
		writeFile(t, file, []byte("sk-1"))
		key, err := openAPIKeyFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{"sk-2\n", "sk-2"}, {"", "sk-2"}, {"sk-3", "sk-3"}} {
			writeFile(t, file, []byte(step[0]))
			synctest.Sleep(keyReloadInterval)
			if got := key.current(); got != step[1] {
				t.Errorf("file %q: got the key %q", step[0], got)
			}
		}
	})
}
