package gatewayserver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/textfile"
)

// keyReloadInterval is how long the provider API key is cached before its file is read again.
const keyReloadInterval = time.Second

// apiKeyFile caches the provider API key in a file, which may be rotated while the gateway runs.
type apiKeyFile struct {
	path     string
	readOnce bool // the file, such as a pipe, can be read only once

	mu     sync.Mutex // guards the fields below
	key    string
	readAt time.Time
}

// openAPIKeyFile reads a key file for the first time.
func openAPIKeyFile(path string) (*apiKeyFile, error) {
	key, err := readAPIKey(path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	return &apiKeyFile{path: path, readOnce: err != nil || !info.Mode().IsRegular(), key: key,
		readAt: time.Now()}, nil
}

// current returns the key in the file, or the last valid key if the file is missing or invalid.
func (k *apiKeyFile) current() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.readOnce && time.Since(k.readAt) >= keyReloadInterval {
		k.readAt = time.Now()
		if key, err := readAPIKey(k.path); err == nil {
			k.key = key
		}
	}
	return k.key
}

func readAPIKey(path string) (string, error) {
	text, err := readSecretFile(path, os.Stdin)
	if err != nil {
		return "", err
	}
	return parseAPIKey(text)
}

func parseAPIKey(text string) (string, error) {
	key := strings.TrimSpace(text)
	switch {
	case key == "":
		return "", errors.New("the file is empty")
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", errors.New("the key contains whitespace or non-ASCII characters")
	}
	return key, nil
}

// maxSecretFileBytes bounds the size of a key or credentials file.
const maxSecretFileBytes = 64 << 10

// readSecretFile reads a UTF-8 or UTF-16 file, and returns UTF-8 without a byte order mark.
func readSecretFile(name string, stdin io.Reader) (string, error) {
	data, err := textfile.Read(name, stdin, maxSecretFileBytes+1)
	if err == nil && len(data) > maxSecretFileBytes {
		err = fmt.Errorf("%s: is larger than %d bytes", name, maxSecretFileBytes)
	}
	if err != nil {
		return "", err
	}
	return string(textfile.Decode(data)), nil
}
