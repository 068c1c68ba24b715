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
	_, params, _ := mime.ParseMediaType(header.Get("Content-Type")) // the boundary is then empty
	buffered, boundary := bufio.NewReader(form), params["boundary"]
	start, _ := buffered.Peek(len("\r\n--"))
	if boundary == "" || !bytes.HasPrefix(bytes.TrimSpace(start), []byte("--")) {
		return errors.New("the multipart form must begin with a valid boundary")
	}
	buffer := make([]byte, 32<<10) // io.Copy would allocate one for each part
	// multipart.Writer rejects a boundary of more than 70 characters, which some SDKs generate.
	parts := multipart.NewReader(buffered, boundary)
	for delimiter := "--" + boundary; ; delimiter = "\r\n--" + boundary {
		part, err := parts.NextRawPart()
		if err == io.EOF { //nolint:errorlint // a wrapped EOF means that the form is truncated
			_, err = io.WriteString(w, delimiter+"--\r\n")
			return err
		}
		if err != nil {
			return fmt.Errorf("the multipart form is malformed: %w", err)
		}
		if err := copyPart(w, delimiter, part, buffer, edit); err != nil {
			return err
		}
	}
}

func copyPart(
	w io.Writer, delimiter string, part *multipart.Part, buffer []byte, edit PartFunc,
) error {
	for _, encoding := range part.Header.Values("Content-Transfer-Encoding") {
		if e := strings.ToLower(encoding); e != "binary" && e != "8bit" && e != "7bit" {
			return fmt.Errorf("a part of the form has the Content-Transfer-Encoding %.100q", encoding)
		}
	}
	var header strings.Builder
	_ = http.Header(part.Header).Write(&header) // it is in memory
	_, err := io.WriteString(w, delimiter+"\r\n"+header.String()+"\r\n")
	if err == nil {
		err = edit(w, part)
	}
	if err == nil {
		_, err = io.CopyBuffer(struct{ io.Writer }{w}, part, buffer) // w.ReadFrom would allocate
	}
	return err
}
