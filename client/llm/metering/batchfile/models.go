package batchfile

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// modelPaths locate the model names in the body that creates a job, by the path of its route. A *
// stands for each element of an array.
var modelPaths = map[string][]string{
	"messages/batches":     {"requests", "*", "params", "model"},
	"batchPredictionJobs":  {"model"},
	"model-invocation-job": {"modelId"},
}

// maxModelFields bounds the model names that are collected. Providers accept 100,000 requests.
const maxModelFields = 200_000

// ModelField is a model name in a job's content.
type ModelField struct {
	// Name follows Prefix, which is the start of a Vertex AI resource name, or empty.
	Prefix, Name string
	Start, End   int64 // offsets of the JSON value
}

// NamesModels reports whether the body that creates a job on a route names the job's models.
func NamesModels(route string) bool { return modelPaths[route] != nil }

// BodyModels returns the model names in the body that creates a job. NamesModels must be true.
func BodyModels(route string, body io.Reader) ([]ModelField, error) {
	f := modelFinder{decoder: newDecoder(body)}
	err := f.find(modelPaths[route])
	for i, field := range f.fields {
		if at := strings.LastIndex(field.Name, "models/"); at >= 0 && route == "batchPredictionJobs" {
			at += len("models/")
			f.fields[i].Prefix, f.fields[i].Name = field.Name[:at], field.Name[at:]
		}
	}
	return f.fields, err
}

// InputModels returns the model names in an OpenAI input file, up to the first text that is not a
// request, and the offset at which the last request ends.
func InputModels(file io.Reader) (_ []ModelField, end int64) {
	f := modelFinder{decoder: newDecoder(file)}
	for f.find([]string{"body", "model"}) == nil {
		end = f.InputOffset()
	}
	return f.fields, end
}

type modelFinder struct {
	*decoder
	fields []ModelField
}

// find reads one JSON value, and collects the strings at a path in it.
func (f *modelFinder) find(path []string) error {
	switch {
	case len(path) == 0:
		return f.collect()
	case path[0] == "*":
		return f.each('[', func() error { return f.find(path[1:]) })
	}
	return f.each('{', func() error {
		name, err := f.Token()
		switch {
		case err != nil:
			return f.classify(err)
		case name == path[0]:
			return f.find(path[1:])
		}
		return f.value(new(json.RawMessage))
	})
}

func (f *modelFinder) collect() error {
	if len(f.fields) == maxModelFields {
		return fmt.Errorf("%w: it has more than %d requests", ErrInvalid, maxModelFields)
	}
	var raw json.RawMessage
	if err := f.value(&raw); err != nil {
		return err
	}
	field := ModelField{Start: f.InputOffset() - int64(len(raw)), End: f.InputOffset()}
	_ = json.Unmarshal(raw, &field.Name) // a value of another type names no model
	f.fields = append(f.fields, field)
	return nil
}
