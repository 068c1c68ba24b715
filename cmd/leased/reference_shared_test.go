package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// This file lists once, in docs/reference/cli.md, what the help of several commands repeats.

const (
	flagTableHeader = "\n| flag | default | description |\n| --- | --- | --- |\n"
	// minSharers is the number of commands that must have a flag for it to be listed once.
	minSharers = 3
)

// sharedParagraphs are the help paragraphs that get their own section.
var sharedParagraphs = []struct{ title, prefix string }{
	{"Limit names", "LIMIT is METRIC"},
	{"Key names", "A key may be an IP address"},
}

// baseCommands maps a command to the one from which it takes most of its flags.
var baseCommands = map[string]string{"leased doctor serve": "serve", "leased throttlekit": "agent"}

func sharedParagraphTitle(paragraph string) string {
	for _, p := range sharedParagraphs {
		if strings.HasPrefix(paragraph, p.prefix) {
			return p.title
		}
	}
	return ""
}

func sectionLink(title string) string {
	title = strings.ToLower(title)
	return fmt.Sprintf("[%s](#%s)", title, strings.ReplaceAll(title, " ", "-"))
}

// flagRows returns the table rows of a command's visible flags, by flag name.
func flagRows(cmd *cobra.Command) map[string]string {
	rows := map[string]string{}
	for _, set := range []*pflag.FlagSet{cmd.InheritedFlags(), cmd.LocalFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				rows[f.Name] = flagRow(f)
			}
		})
	}
	return rows
}

func connectionRows() map[string]string {
	cmd := &cobra.Command{}
	new(cli.Target).AddFlags(cmd, "")
	return flagRows(cmd)
}

// sharedFlags returns the set of rows that are listed once: for each flag name, the most common
// row, if enough commands have it.
func sharedFlags(commands []*cobra.Command) map[string]bool {
	count, commonest := map[string]int{}, map[string]string{}
	for _, cmd := range commands {
		if baseCommands[cmd.CommandPath()] != "" {
			continue
		}
		for name, row := range flagRows(cmd) {
			if name == "file" { // the kind of file belongs with each command
				continue
			}
			if count[row]++; count[row] >= minSharers && count[row] > count[commonest[name]] {
				commonest[name] = row
			}
		}
	}
	shared := map[string]bool{}
	for row := range maps.Values(commonest) {
		shared[row] = true
	}
	return shared
}

func writeSharedSections(b *strings.Builder, commands []*cobra.Command, shared map[string]bool) {
	connection, others, paragraphs := connectionRows(), map[string]string{}, map[string]string{}
	for _, cmd := range commands {
		for name, row := range flagRows(cmd) {
			if shared[row] && connection[name] != row {
				others[name] = row
			}
		}
		for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
			paragraphs[sharedParagraphTitle(paragraph)] = paragraph
		}
	}
	b.WriteString("\n## Connection flags\n\nThese flags select a cluster and authenticate to it.\n")
	writeFlagTable(b, connection)
	b.WriteString("\n## Shared flags\n\nEach command lists which of these flags it takes.\n")
	writeFlagTable(b, others)
	for _, p := range sharedParagraphs {
		fmt.Fprintf(b, "\n## %s\n\n%s\n", p.title, markdownText(paragraphs[p.title]))
	}
}

func writeFlagTable(b *strings.Builder, rows map[string]string) {
	if len(rows) > 0 {
		b.WriteString(flagTableHeader)
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		b.WriteString(rows[name])
	}
}

// writeFlags writes a table of a command's own flags, and refers to the sections with the others.
func writeFlags(b *strings.Builder, cmd *cobra.Command, shared map[string]bool) {
	rows, connection := flagRows(cmd), connectionRows()
	var references []string
	// take removes the rows that a section already has, and returns the names of their flags.
	take := func(listed func(name, row string) bool) string {
		var names []string
		for _, name := range slices.Sorted(maps.Keys(rows)) {
			if listed(name, rows[name]) {
				names = append(names, "`--"+name+"`")
				delete(rows, name)
			}
		}
		return strings.Join(names, ", ")
	}
	refer := func(section string, listed func(name, row string) bool) {
		if names := take(listed); names != "" {
			references = append(references, sectionLink(section)+" "+names)
		}
	}
	isConnection := func(name, row string) bool { return connection[name] == row }
	if name := baseCommands[cmd.CommandPath()]; name != "" {
		base, _, _ := cmd.Root().Find([]string{name})
		baseRows := flagRows(base)
		refer(base.CommandPath(), func(name, row string) bool { return baseRows[name] == row })
	}
	if rows["timeout"] == connection["timeout"] { // only cli.Target has it
		take(isConnection)
		references = append(references, "all "+sectionLink("Connection flags"))
	}
	refer("Connection flags", isConnection)
	refer("Shared flags", func(_, row string) bool { return shared[row] })
	label := "Flags"
	if len(rows) > 0 {
		label = "Also"
	}
	writeFlagTable(b, rows)
	if len(references) > 0 {
		fmt.Fprintf(b, "\n%s: %s.\n", label, strings.Join(references, "; "))
	}
}

// TestCLIReferenceHasEveryFlag: the page has each flag's row, and the command's section names it.
func TestCLIReferenceHasEveryFlag(t *testing.T) {
	page, connection := cliReference(), connectionRows()
	for _, cmd := range documentedCommands(newRoot("")) {
		_, section, _ := strings.Cut(page, "\n## "+cmd.CommandPath()+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for name, row := range flagRows(cmd) {
			named := strings.Contains(section, row) || strings.Contains(section, "`--"+name+"`") ||
				connection[name] == row && strings.Contains(section, "all [connection flags]")
			if !named || !strings.Contains(page, row) {
				t.Errorf("%s: --%s is missing", cmd.CommandPath(), name)
			}
		}
	}
}
