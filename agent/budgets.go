package agent

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/keycsv"
)

// budgetFiles reads the agent's budget files, and watches the keys files that they name.
type budgetFiles struct {
	names     []string
	parsed    []budgetfile.File // the content that keysFiles is from
	keysFiles []string
}

func (b *budgetFiles) read(r *fileReader) error {
	if err := r.addFiles(b.names...); err != nil {
		return err
	}
	same := func(f, g budgetfile.File) bool { return bytes.Equal(f.Data, g.Data) }
	if !slices.EqualFunc(b.parsed, r.files, same) {
		b.parsed, b.keysFiles = r.files, nil
		if p, err := budgetfile.ParseFiles(r.files...); err == nil { // parseBudgets reports the error
			b.keysFiles = slices.Sorted(maps.Values(p.KeysFiles))
		}
	}
	for _, name := range b.keysFiles {
		info, err := os.Stat(name)
		if err != nil {
			return fmt.Errorf("keys_file: %w", err)
		}
		r.stamps = append(r.stamps, fmt.Sprint(name, info.Size(), info.ModTime().UnixNano()))
	}
	return nil
}

func (a *Agent) parseBudgets(files []budgetfile.File) (configsync.Version, error) {
	parsed, err := keycsv.ParseBudgetFiles(files...)
	if err != nil {
		return configsync.Version{}, err
	}
	for _, warning := range parsed.Warnings {
		a.config.Logger.Warn("a setting of the budget files is ignored", "setting", warning)
	}
	return configsync.Version{Files: parsed}, nil
}
