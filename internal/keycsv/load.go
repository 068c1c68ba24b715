package keycsv

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// ParseBudgetFiles is budgetfile.ParseFiles, and also reads the keys_file of each budget that has
// one into Keys and KeyFields. The error joins the problems of all files.
func ParseBudgetFiles(files ...budgetfile.File) (*budgetfile.Parsed, error) {
	p, err := budgetfile.ParseFiles(files...)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, b := range p.Budgets {
		path, ok := p.KeysFiles[b.Name]
		if !ok {
			continue
		}
		file, err := os.Open(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("keys_file of budget %s: %w", b.Name, err))
			continue
		}
		f, err := ReadFrom(file, b, Options{Name: path})
		if err = errors.Join(err, file.Close()); err != nil {
			errs = append(errs, err)
			continue
		}
		p.Keys[b.Name], p.KeyFields[b.Name] = f.Keys, f.Fields
		p.Warnings = append(p.Warnings, f.columnWarnings(path)...)
	}
	return p, errors.Join(errs...)
}

// columnWarnings reports the ignored columns, since one may name a limit that has been renamed.
func (f File) columnWarnings(path string) []string {
	if len(f.Ignored) == 0 {
		return nil
	}
	var names []string
	for _, name := range f.Ignored {
		names = append(names, budget.Quote(name))
	}
	warnings := []string{path + ": ignored columns: " + strings.Join(names, ", ")}
	for _, hint := range f.Warnings {
		warnings = append(warnings, path+": "+hint)
	}
	return warnings
}
