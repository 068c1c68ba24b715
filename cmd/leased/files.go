package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/accessfile"
	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/internal/keycsv"
)

// fileList is a flag that names files and may be repeated.
type fileList []string

// Set, String and Type make fileList a flag.
func (l *fileList) Set(name string) error {
	*l = append(*l, name)
	return nil
}

func (l *fileList) String() string { return strings.Join(*l, ",") }

// Type names the flag's values in help texts.
func (l *fileList) Type() string { return "string" }

// GetSlice returns the names.
func (l *fileList) GetSlice() []string { return *l }

// args allows arguments after the flag only: of -f *.yaml, the shell makes the other files
// arguments.
func (l *fileList) args(cmd *cobra.Command, args []string) error {
	if len(*l) == 0 && len(args) > 0 {
		return fmt.Errorf("pass the file with -f: %s -f %s", cmd.CommandPath(),
			strings.Join(args, " -f "))
	}
	return nil
}

// readBudgets reads and validates budget files. Every problem in them is in the error.
func readBudgets(cmd *cobra.Command, names []string) (*budget.Parsed, error) {
	if len(names) == 0 {
		return nil, failf(exitUsage, "%s needs a budget file: -f FILE, or -f - for stdin", cmd.Name())
	}
	files := make([]budget.File, len(names))
	for i, name := range names {
		// One byte too many is enough to be refused.
		data, err := readUpTo(name, cmd.InOrStdin(), budget.MaxFileBytes+1)
		if err != nil {
			return nil, failf(exitUsage, "read budgets: %w", err)
		}
		files[i] = budget.File{Name: name, Data: data}
	}
	parsed, err := budget.ParseFiles(files...)
	if err == nil {
		err = keycsv.LoadKeysFiles(parsed)
	}
	if err != nil {
		return nil, invalidFiles(cmd, err)
	}
	return parsed, nil
}

// readAccess reads who may do what. Every problem in the files is in the error.
func readAccess(cmd *cobra.Command, names []string) ([]access.Client, error) {
	if len(names) == 0 {
		return nil, failf(exitUsage, "%s needs an access file: -f FILE, or -f - for stdin", cmd.Name())
	}
	r := accessfile.NewReader()
	for _, name := range names {
		data, err := readUpTo(name, cmd.InOrStdin(), accessfile.MaxBytes+1)
		if err != nil {
			return nil, failf(exitUsage, "read access: %w", err)
		}
		r.Read(name, data)
	}
	clients, err := r.Clients()
	if err != nil {
		return nil, invalidFiles(cmd, err)
	}
	return clients, nil
}

// invalidFiles returns the error of a command whose files have problems.
func invalidFiles(cmd *cobra.Command, err error) error {
	if cmd.Name() == "apply" {
		return failf(exitUsage, "nothing was applied: %w", err)
	}
	return failf(exitUsage, "%w", err)
}

// readUpTo reads a file, or the standard input if its name is -, and no more than most bytes of it.
func readUpTo(name string, stdin io.Reader, most int64) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(stdin, most))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data bytes.Buffer
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory: specify the files in it", name)
	} else if err == nil {
		data.Grow(int(min(info.Size(), most)) + bytes.MinRead) // all at once takes a third of the memory
	}
	_, err = data.ReadFrom(io.LimitReader(f, most))
	return data.Bytes(), err
}

// maxSmallFile bounds the files of keys and credentials, in bytes.
const maxSmallFile = 64 << 10

// readText reads a small file as UTF-8, whatever a shell or an editor has saved it as.
func readText(name string, stdin io.Reader) (string, error) {
	data, err := readUpTo(name, stdin, maxSmallFile+1)
	if err == nil && len(data) > maxSmallFile {
		err = fmt.Errorf("%s: is larger than %d bytes", name, maxSmallFile)
	}
	if err != nil {
		return "", err
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	return string(text), err
}
