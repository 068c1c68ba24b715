package httpbody

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"
)

// IsForm reports whether a header declares a multipart body.
func IsForm(header http.Header) bool {
	return strings.HasPrefix(strings.ToLower(header.Get("Content-Type")), "multipart/")
}

// maxFormValue bounds the value of a field that is read, in bytes.
const maxFormValue = 4096

// FormValue reads the start of a part. Reading on reports any error.
func FormValue(part *multipart.Part) string {
	value, _ := io.ReadAll(io.LimitReader(part, maxFormValue))
	return string(value)
}

// PartFunc may read some of a part, and write a replacement. The rest follows unchanged.
type PartFunc func(io.Writer, *multipart.Part) error

// RewriteForm is Rewrite with CopyForm.
func RewriteForm(r *http.Request, limit int64, edit PartFunc) error {
	return Rewrite(r, limit, func(w io.Writer, form io.Reader) error {
		return CopyForm(w, form, r.Header, edit)
	})
}

// CopyForm copies a multipart form to w, and calls edit for each part. It rejects a preamble and a
// transfer encoding, which a server could read differently.
func CopyForm(w io.Writer, form io.Reader, header http.Header, edit PartFunc) error {
	_, params, _ := mime.ParseMediaType(header.Get("Content-Type")) // SetBoundary reports it
	buffered, out := bufio.NewReader(form), multipart.NewWriter(w)
	start, _ := buffered.Peek(len("\r\n--"))
	if out.SetBoundary(params["boundary"]) != nil ||
		!bytes.HasPrefix(bytes.TrimSpace(start), []byte("--")) {
		return errors.New("the multipart form must begin with a valid boundary")
	}
	buffer := make([]byte, 32<<10) // io.Copy would allocate one for each part
	for parts := multipart.NewReader(buffered, params["boundary"]); ; {
		part, err := parts.NextRawPart()
		if err == io.EOF { // a wrapped EOF means that the form is truncated
			return out.Close()
		}
		if err != nil {
			return fmt.Errorf("the multipart form is malformed: %w", err)
		}
		if err := copyPart(out, part, buffer, edit); err != nil {
			return err
		}
	}
}

func copyPart(out *multipart.Writer, part *multipart.Part, buffer []byte, edit PartFunc) error {
	for _, encoding := range part.Header.Values("Content-Transfer-Encoding") {
		if e := strings.ToLower(encoding); e != "binary" && e != "8bit" && e != "7bit" {
			return fmt.Errorf("a part of the form has the Content-Transfer-Encoding %.100q", encoding)
		}
	}
	content, err := out.CreatePart(part.Header)
	if err == nil {
		err = edit(content, part)
	}
	if err == nil {
		_, err = io.CopyBuffer(content, part, buffer)
	}
	return err
}
