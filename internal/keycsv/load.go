package keycsv

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/leased-io/leased/budget"
)

// LoadKeysFiles reads the keys_file of each budget that has one, and stores its content in p.Keys
// and p.KeyFields. The error joins the problems of all files.
func LoadKeysFiles(p *budget.Parsed) error { return LoadKeysFilesWith(p, readFile) }

// LoadKeysFilesWith is like LoadKeysFiles, but reads each file with read.
func LoadKeysFilesWith(p *budget.Parsed, read func(path string) ([]byte, error)) error {
	var errs []error
	for _, b := range p.Budgets {
		path, ok := p.KeysFiles[b.Name]
		if !ok {
			continue
		}
		data, err := read(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("keys_file of budget %s: %w", b.Name, err))
			continue
		}
		f, err := Read(data, b, Options{Name: path})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		p.Keys[b.Name], p.KeyFields[b.Name] = f.Keys, f.Fields
	}
	return errors.Join(errs...)
}

// readFile reads one byte more than Read accepts, at most.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, MaxFileBytes+1))
}
