package httpbody

import (
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
)

// The boundaries of Anthropic's PHP SDK and OpenAI's Ruby SDK were rejected for their length.
func TestCopyFormAcceptsAnyBoundary(t *testing.T) {
	for _, boundary := range []string{"b", strings.Repeat("b", 80), "a*b"} {
		part := "--" + boundary + "\r\nContent-Disposition: form-data; name=a\r\n\r\nvalue\r\n"
		want := part + part + "--" + boundary + "--\r\n"
		header := http.Header{"Content-Type": {"multipart/form-data; boundary=" + boundary}}
		var got strings.Builder
		err := CopyForm(&got, strings.NewReader(want), header,
			func(io.Writer, *multipart.Part) error { return nil })
		if got.String() != want || err != nil {
			t.Errorf("got %q, %v; want %q", got.String(), err, want)
		}
	}
}
