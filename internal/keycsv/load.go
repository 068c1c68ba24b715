package keycsv

import (
	"errors"
	"fmt"
	"os"

	"github.com/leased-io/leased/internal/budgetfile"
)

// LoadKeysFiles reads the keys_file of each budget that has one, and stores its content in p.Keys
// and p.KeyFields. The error joins the problems of all files.
func LoadKeysFiles(p *budgetfile.Parsed) error {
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
	}
	return errors.Join(errs...)
}
