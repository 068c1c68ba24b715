package gateway

import (
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/leased-io/leased/client/llm/dialect"
)

// maxWindow bounds what a call can have its unpacking allocate, in bytes: more than packers use,
// unless they are told to.
const maxWindow = 8 << 20

// unpack returns what reads the body of a call as it was before it was packed, and takes the
// packing out of the header. It is nil for a plain body, and for one that only the provider may
// know how to unpack.
//
// Agents pack their long calls. What these cost could not be seen, and few providers take them.
func unpack(header http.Header, packed io.Reader) (io.ReadCloser, error) {
	var plain io.ReadCloser
	var err error
	switch strings.ToLower(header.Get("Content-Encoding")) {
	case "zstd":
		z, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, err
		}
		plain = z.IOReadCloser()
	case "gzip", "x-gzip":
		plain, err = gzip.NewReader(packed)
	case "deflate":
		plain, err = zlib.NewReader(packed)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	header.Del("Content-Encoding")
	return plain, nil
}

func malformed(err error) *dialect.Denial {
	return &dialect.Denial{Reason: dialect.Malformed,
		Message: fmt.Sprintf("cannot decompress the request body according to its "+
			"Content-Encoding: %v", err)}
}
