package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering/batchfile"
	"github.com/leased-io/leased/internal/httpbody"
)

const (
	// maxRenamedBody bounds a batch job or input file that is spooled for renaming. Providers accept
	// at most 256 MB.
	maxRenamedBody = 1 << 30
	// maxFormFields is how much of an upload is searched for fields, before and after its file.
	maxFormFields = 16 << 10
)

var (
	// jsonFilePart matches a multipart form up to the content of a file that begins like JSON.
	jsonFilePart = regexp.MustCompile(`; ?filename\*?=.*\r\n(?:.+\r\n)*?\r\n\x{FEFF}?\s*\{`)
	batchPurpose = regexp.MustCompile(`; ?name="?purpose"?\r\n(?:.+\r\n)*?\r\nbatch\r\n`)
)

// renameInJob applies a deployment's Rename to the body of r, if r creates a batch job or uploads
// OpenAI's input file for one. The caller must close r.Body, also after an error.
func (d *deployment) renameInJob(r *http.Request, call dialect.Call) error {
	if len(d.Rename) == 0 || r.Body == nil || r.ContentLength > maxRenamedBody {
		return nil
	}
	var head []byte // of an upload, up to the brace that begins its file
	if call.Path == "files" {
		head = httpbody.Peek(&r.Body, maxFormFields)
		match := jsonFilePart.FindIndex(head)
		if match == nil {
			return nil
		}
		head = head[:match[1]-1]
	} else if !batchfile.NamesModels(call.Path) {
		return nil
	}
	body, err := httpbody.Spool(&r.Body, maxRenamedBody)
	if errors.Is(err, httpbody.ErrTooLarge) {
		return deniedError{*(&bodies{one: maxRenamedBody}).tooLong()}
	} else if err != nil {
		return err
	}
	var fields []batchfile.ModelField
	if head != nil {
		fields = uploadedModels(body, head)
	} else {
		fields, _ = batchfile.BodyModels(call.Path, body) // the provider rejects a malformed body
	}
	d.replaceModels(r, body, fields)
	return nil
}

// uploadedModels returns the model names in an upload, if its purpose is "batch".
func uploadedModels(form *io.SectionReader, head []byte) []batchfile.ModelField {
	start := int64(len(head))
	fields, length := batchfile.InputModels(io.NewSectionReader(form, start, form.Size()-start))
	tail, _ := io.ReadAll(io.NewSectionReader(form, start+length, maxFormFields)) // just read
	if !batchPurpose.Match(head) && !batchPurpose.Match(tail) {
		return nil
	}
	for i := range fields {
		fields[i].Start += start
		fields[i].End += start
	}
	return fields
}

// replaceModels makes r send a spooled body with the deployment's names in its model fields.
func (d *deployment) replaceModels(
	r *http.Request, body *io.SectionReader, fields []batchfile.ModelField,
) {
	var parts []io.Reader
	copied, length := int64(0), body.Size()
	for _, f := range fields {
		if name := d.upstreamModel(f.Name); name != f.Name {
			quoted, _ := json.Marshal(f.Prefix + name) // a string always encodes
			parts = append(parts, io.NewSectionReader(body, copied, f.Start-copied), bytes.NewReader(quoted))
			copied, length = f.End, length+int64(len(quoted))-(f.End-f.Start)
		}
	}
	parts = append(parts, io.NewSectionReader(body, copied, body.Size()-copied))
	r.Body = httpbody.ReadCloser{Reader: io.MultiReader(parts...), Closer: r.Body}
	r.ContentLength, r.TransferEncoding = length, nil
	r.Header.Del("Content-Length")
}
