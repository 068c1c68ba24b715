package tracefile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/leased-io/leased/trace"
)

// Split moves the events that clients recorded with a restored cluster from the files in the
// directory from to new files in the directory into, whose headers name run. A client that outlives
// its cluster keeps writing one file, in which the restored cluster's sessions are those from first
// on.
func Split(from, into, run string, first uint64) error {
	files, err := trace.Files(from)
	if err != nil {
		return err
	}
	for _, path := range files {
		if err := splitFile(path, into, run, first); err != nil {
			return fmt.Errorf("tracefile: split %s: %w", path, err)
		}
	}
	return nil
}

// splitFile moves the restored cluster's events out of a client's file, if it has any.
func splitFile(path, into, run string, first uint64) error {
	file, err := trace.Open(path)
	if err != nil {
		return err
	}
	header := file.Header()
	if err := file.Close(); err != nil || header.Role != trace.RoleFleet {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	header.Run = run
	kept, split, err := splitLines(data, header, first)
	if err != nil || split == nil {
		return err
	}
	err = os.WriteFile(filepath.Join(into, filepath.Base(path)), split, 0o600)
	return errors.Join(err, os.WriteFile(path, kept, 0o600))
}

// splitLines returns the lines of the sessions below first, and those of the others under a new
// header, or nil if there are none. Both get the gap and end events.
func splitLines(data []byte, header trace.Event, first uint64) (kept, split []byte, err error) {
	begin, err := json.Marshal(header)
	if err != nil {
		return nil, nil, err
	}
	split = append(begin, '\n')
	moved := false
	for lines, n := bufio.NewReader(bytes.NewReader(data)), 1; ; n++ {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			kept = append(kept, line...) // nothing, or torn
			break
		}
		var e trace.Event
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, nil, fmt.Errorf("line %d is no event: %w", n, err)
		}
		switch {
		case e.Session >= first:
			split, moved = append(split, line...), true
		case e.Kind == trace.KindGap, e.Kind == trace.KindEnd:
			kept, split = append(kept, line...), append(split, line...)
		default:
			kept = append(kept, line...)
		}
	}
	if !moved {
		return data, nil, nil
	}
	return kept, split, nil
}
