package gateway

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/jsonscan"
)

// jobModelPaths locate the model names in the content of a batch job, by the path of its route.
var jobModelPaths = map[string]string{
	"files":                "body/model", // in each line of OpenAI's input file
	"messages/batches":     "requests/*/params/model",
	"batchPredictionJobs":  "model",
	"model-invocation-job": "modelId",
}

// jobModels returns a handler that calls visit for each model name in the content of a job. The
// prefix is the start of a Vertex AI resource name, or empty.
func jobModels(route string, visit func(v jsonscan.Value, prefix, name string)) jsonscan.ValueFunc {
	modelPath, known := jobModelPaths[route]
	return func(path []byte, v jsonscan.Value) {
		if !known || string(path) != modelPath || v.Kind != '"' || v.Size > jsonscan.MaxValue {
			return
		}
		prefix, name := "", string(v.Text)
		if start, end, found := strings.CutLast(name, "models/"); found && modelPath == "model" {
			prefix, name = start+"models/", end
		}
		visit(v, prefix, name)
	}
}

// renameInJob applies a deployment's Rename to the body of r, if r creates a batch job or uploads
// OpenAI's input file for one. The caller must close r.Body, also after an error.
func (d *deployment) renameInJob(r *http.Request, call dialect.Call) (err error) {
	if len(d.Rename) == 0 || jobModelPaths[call.Path] == "" || r.Body == nil ||
		r.ContentLength > objects.MaxSpooled {
		return nil
	}
	rename := func(w io.Writer, content io.Reader) error {
		rewriter := &jsonscan.Rewriter{}
		rewriter.Framed = true
		rewriter.Handler = jobModels(call.Path, func(v jsonscan.Value, prefix, name string) {
			if to, found := d.Rename[name]; found {
				quoted, _ := jsontext.AppendQuote(nil, prefix+to) // it replaces invalid UTF-8
				rewriter.Replace(v, string(quoted[1:len(quoted)-1]))
			}
		})
		_, err := io.Copy(w, httpbody.Transform(content, rewriter.Rewrite))
		return err // the provider rejects malformed JSON
	}
	if call.Path == "files" {
		_, err = objects.RewriteBatchUpload(r, rename)
	} else {
		err = httpbody.Rewrite(r, objects.MaxSpooled, rename)
	}
	switch _, isDiskError := errors.AsType[*fs.PathError](err); {
	case err == nil, isDiskError:
		return err
	case errors.Is(err, httpbody.ErrTooLarge):
		return deniedError{*(&bodies{one: objects.MaxSpooled}).tooLong()}
	}
	return deniedError{dialect.Denial{Reason: dialect.Malformed, Message: err.Error()}}
}
