package devcmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/trace"
)

// archiveTraces creates the trace directory, and moves the files of an earlier run to a
// subdirectory, which a check of dir does not enter. With a different name for each run instead,
// every program that records into dir would need that name. An empty dir means no recording. It
// refuses a directory in which a node is recording.
func archiveTraces(dir string, out io.Writer) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("--trace-dir: %w", err)
	}
	files, _ := trace.Files(dir) // an error means that there are none
	earlierRun := false
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() == 0 {
			continue // its recorder has not written the header
		}
		r, err := trace.Open(file)
		if err != nil {
			return cli.UsageErrorf("--trace-dir is %q, which holds a file that is not a trace: want a "+
				"directory without other *.jsonl files (%w)", dir, err)
		}
		header := r.Header()
		_ = r.Close() // the file was only read
		if header.Role == trace.RoleNode && trace.IsBeingWritten(file) {
			return cli.UsageErrorf("--trace-dir is %q, in which the running node %q records: stop "+
				"that cluster, or use another directory", dir, header.Recorder)
		}
		earlierRun = earlierRun || header.Role == trace.RoleNode
	}
	if !earlierRun {
		return nil // the files belong to clients that wait for this cluster
	}
	archive := filepath.Join(dir, time.Now().Format("before-20060102-150405.000"))
	if err := os.Mkdir(archive, 0o750); err != nil {
		return fmt.Errorf("--trace-dir: %w", err)
	}
	for _, file := range files {
		if err := os.Rename(file, filepath.Join(archive, filepath.Base(file))); err != nil {
			return fmt.Errorf("--trace-dir: %w", err)
		}
	}
	_, err := fmt.Fprintf(out, "leased: moved the previous run's trace to %s\n", archive)
	return err
}
