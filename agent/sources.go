package agent

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/leased-io/leased/agent/internal/envoy"
	"github.com/leased-io/leased/agent/internal/throttlekit"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/internal/budgetfile"
)

const (
	// maxConfigBytes and maxConfigFiles bound the files of one source together.
	maxConfigBytes = 16 << 20
	maxConfigFiles = 10_000
	// maxDirDepth also ends a cycle of symbolic links.
	maxDirDepth = 8

	envoySource = "envoy"
)

// addSources adds a source for each kind of configuration that the agent has.
func (a *Agent) addSources() {
	c := &a.config
	if len(c.BudgetFiles) > 0 {
		files := &budgetFiles{names: c.BudgetFiles}
		a.sources = append(a.sources, &source{name: "budgets", parse: a.parseBudgets, read: files.read})
	}
	if c.EnvoyDir != "" {
		a.sources = append(a.sources, &source{name: envoySource, parse: a.parseEnvoy,
			read: func(r *fileReader) error { return r.addTree(c.EnvoyDir, 0) }})
	}
	if c.ThrottleKitFile != "" {
		a.sources = append(a.sources, &source{name: "throttlekit", parse: a.parseThrottleKit,
			read: func(r *fileReader) error { return r.addFiles(c.ThrottleKitFile) }})
	}
}

func (a *Agent) parseEnvoy(files []budgetfile.File) (configsync.Version, error) {
	c, err := envoy.Parse(files)
	if err != nil {
		if len(files) == 0 { // any other error names a file
			err = fmt.Errorf("%s: %w", a.config.EnvoyDir, err)
		}
		return configsync.Version{}, err
	}
	if a.config.Envoy.ShadowMode {
		c.UseShadowBudgets()
	}
	for _, warning := range c.Ignored(a.config.Envoy) {
		a.config.Logger.Warn("an Envoy setting is ignored", "setting", warning)
	}
	return configsync.Version{Files: &budgetfile.Parsed{Budgets: c.Budgets()}, Path: a.config.EnvoyDir,
		Prefixes: c.Prefixes(), Activate: func() { a.envoy.SetConfig(c) }}, nil
}

func (a *Agent) parseThrottleKit(files []budgetfile.File) (configsync.Version, error) {
	c, err := throttlekit.Parse(files[0])
	if err != nil {
		return configsync.Version{}, err
	}
	for _, warning := range c.Warnings {
		a.config.Logger.Warn("a ThrottleKit setting is ignored", "setting", warning)
	}
	return configsync.Version{Files: &budgetfile.Parsed{Budgets: c.Budgets()}, Path: files[0].Name,
		Activate:   func() { a.throttleKit.SetConfig(c) },
		AfterStore: func(ctx context.Context) error { return a.throttleKit.ClampLimits(ctx, c) }}, nil
}

// fileReader collects the files of a source.
type fileReader struct {
	files   []budgetfile.File
	size    int64
	entries int // of directories, so far
	// stamps has the size and modification time of files that are too large to hash at every poll.
	stamps []string
	once   bool // some file, such as a pipe, can be read only once
}

func (r *fileReader) addFiles(names ...string) error {
	for _, name := range names {
		if err := r.addFile(name); err != nil {
			return err
		}
	}
	return nil
}

func (r *fileReader) addFile(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && !info.Mode().IsRegular() {
		r.once = true
	}
	data, err := io.ReadAll(io.LimitReader(f, maxConfigBytes-r.size+1))
	if r.size += int64(len(data)); r.size > maxConfigBytes {
		return fmt.Errorf("%s: the files must have at most %d bytes together", name, maxConfigBytes)
	}
	r.files = append(r.files, budgetfile.File{Name: name, Data: data})
	return err
}

// addTree adds a file, or the files below a directory. It follows symbolic links and skips names
// that start with a dot, so it reads each file of a Kubernetes ConfigMap once.
func (r *fileReader) addTree(path string, depth int) error {
	info, err := os.Stat(path)
	switch r.entries++; {
	case err != nil:
		return err
	case depth > maxDirDepth || r.entries > maxConfigFiles:
		return fmt.Errorf("%s: at most %d files are allowed, at most %d directories deep", path,
			maxConfigFiles, maxDirDepth)
	case info.Mode().IsRegular():
		return r.addFile(path)
	case !info.IsDir():
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if err == nil && !strings.HasPrefix(e.Name(), ".") {
			err = r.addTree(filepath.Join(path, e.Name()), depth+1)
		}
	}
	return err
}
