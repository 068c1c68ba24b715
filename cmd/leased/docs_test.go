package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/internal/budgetfile"
)

// block is a fenced block of a page.
type block struct{ page, language, text string }

// blocks returns the fenced blocks of the README and of the pages under docs.
func blocks(t *testing.T) (found []block) {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range append(pages, "../../README.md") {
		data := clitest.ReadFiles(t, page)
		for i, part := range strings.Split("\n"+string(data), "\n```") {
			if i%2 == 1 {
				language, text, _ := strings.Cut(part, "\n")
				found = append(found, block{filepath.Base(page), language, text})
			}
		}
	}
	return found
}

// TestBudgetsInDocs: every budget file that the manual shows is one.
func TestBudgetsInDocs(t *testing.T) {
	checked := 0
	for _, b := range blocks(t) {
		text := b.text
		if b.language == "sh" { // a file that a command writes
			_, text, _ = strings.Cut(text, "<<'EOF'\n")
			text, _, _ = strings.Cut(text, "\nEOF")
		}
		if !strings.HasPrefix(text, "budgets:") {
			continue
		}
		checked++
		if _, err := budgetfile.Parse([]byte(text)); err != nil {
			t.Errorf("%s: %v\n%s", b.page, err, text)
		}
	}
	if checked < 5 {
		t.Errorf("only %d budget files were found", checked)
	}
}

// TestExitCodesInDocs: the CLI reference lists what "leased help exit-codes" does.
func TestExitCodesInDocs(t *testing.T) {
	page := clitest.ReadFiles(t, "../../docs/reference/cli.md")
	for _, row := range cli.ExitCodes {
		line := fmt.Sprintf("\n| %d | %s |\n", row.Code, row.Meaning)
		if !strings.Contains(string(page), line) {
			t.Errorf("docs/reference/cli.md lacks the row %s", line)
		}
	}
}

// TestCommandsInDocs: every command line that the manual shows names a command and flags that
// there are.
func TestCommandsInDocs(t *testing.T) {
	checked := 0
	for _, b := range blocks(t) {
		if b.language != "sh" {
			continue
		}
		text := strings.ReplaceAll(b.text, "\\\n", " ")
		for line := range strings.Lines(text) {
			line, _, _ = strings.Cut(strings.TrimSpace(line), " #")
			line, _, _ = strings.Cut(line, " | ") // what reads its output is another program
			line = strings.TrimPrefix(line, "bin/")
			if !strings.HasPrefix(line, "leased ") {
				continue
			}
			checked++
			words := strings.Fields(strings.TrimRight(line, "&. "))[1:]
			cmd, rest, err := newRoot("").Find(words)
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			if err != nil || !cmd.Runnable() {
				t.Errorf("%s: %q: %v", b.page, line, err)
			}
		}
	}
	if checked < 20 {
		t.Errorf("only %d command lines were found", checked)
	}
}
