// Package tracefile reads and splits the trace files of a test run, for the checks that the
// harnesses cluster and process make in addition to the trace checker's.
package tracefile

import (
	"errors"
	"io"

	"github.com/leased-io/leased/trace"
)

// Walk calls visit for each event of the files that have the given role, one file after the other.
// The log's events occur once for each replica. A torn last line ends its file.
func Walk(paths []string, role string, visit func(header, e *trace.Event)) error {
	for _, path := range paths {
		if err := walkFile(path, role, visit); err != nil {
			return err
		}
	}
	return nil
}

func walkFile(path, role string, visit func(header, e *trace.Event)) error {
	file, err := trace.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	header := file.Header()
	if header.Role != role {
		return nil
	}
	for {
		e, err := file.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		visit(&header, &e)
	}
}
