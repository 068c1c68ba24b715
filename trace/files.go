package trace

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The suffixes of trace files.
const (
	suffixPlain = ".jsonl"
	suffixZstd  = ".jsonl.zst"
	suffixGzip  = ".jsonl.gz" // of a plain file that was compressed later
)

// Files returns the trace files that path stands for: path itself, or, of a directory, its *.jsonl,
// *.jsonl.zst and *.jsonl.gz files, sorted by name. It skips subdirectories, and the metadata
// files that macOS adds to archives. A directory without any such file is an error, because
// checking nothing is not a success.
func Files(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	if !info.IsDir() {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	var files []string
	hint := ""
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() {
			hint = "; to include its subdirectories, name them: " + filepath.Join(path, "*")
		}
		if entry.IsDir() || strings.HasPrefix(name, "._") || !strings.HasSuffix(name, suffixPlain) &&
			!strings.HasSuffix(name, suffixZstd) && !strings.HasSuffix(name, suffixGzip) {
			continue
		}
		info, err := entry.Info()
		if rotatedName.MatchString(name) && (err != nil || info.Size() == 0) {
			continue // its recorder is creating or deleting it, or died before it wrote the header
		}
		files = append(files, filepath.Join(path, name))
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("trace: %s holds no %s or %s file%s", path, suffixPlain, suffixZstd, hint)
	}
	return files, nil
}
