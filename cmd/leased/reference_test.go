package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

const cliReferencePath = "../../docs/reference/cli.md"

// TestCLIReference fails if docs/reference/cli.md is stale. With -rewrite, it regenerates the page.
func TestCLIReference(t *testing.T) {
	page := cliReference()
	if *rewrite {
		clitest.WriteFile(t, cliReferencePath, []byte(page))
	}
	committed := clitest.ReadFiles(t, cliReferencePath)
	if string(committed) != page {
		t.Error("docs/reference/cli.md is stale; run: make docs")
	}
}

// TestCLIReferenceIsReproducible: neither the environment nor the build affects the page.
func TestCLIReferenceIsReproducible(t *testing.T) {
	page := cliReference()
	if strings.Contains(page, platform) {
		t.Errorf("the page contains this build's platform, %s", platform)
	}
	for _, row := range environmentTable {
		t.Setenv(row.Name, "changed")
	}
	t.Chdir(t.TempDir())
	if cliReference() != page {
		t.Error("the page depends on the environment or the working directory")
	}
}

// TestEnvironmentTable: the table documents every variable that the command's source names.
func TestEnvironmentTable(t *testing.T) {
	variable := regexp.MustCompile(
		`(?:Getenv|LookupEnv)\("(\w+)"\)|Env += "([A-Z_]+)"|"((?:LEASED|OTEL|AWS)_\w+)"`)
	var files []string
	dirs := []string{".", "internal/*", "../../node/daemon", "../../gateway/gatewayserver"}
	for _, dir := range dirs {
		more, _ := filepath.Glob(dir + "/*.go") // the pattern is well-formed
		files = append(files, more...)
	}
	found := 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") || file == "environment.go" {
			continue
		}
		source := clitest.ReadFiles(t, file)
		for _, m := range variable.FindAllStringSubmatch(string(source), -1) {
			found++
			if name := m[1] + m[2] + m[3]; !strings.Contains(environmentHelp(), "  "+name+"\n") {
				t.Errorf("%s reads %s; add it to environmentTable", file, name)
			}
		}
	}
	if found < 10 {
		t.Errorf("only %d variables were found", found)
	}
}

const cliReferenceIntro = `# Command-line reference

<!-- Generated from the help texts in cmd/leased. Do not edit; run: make docs -->

This page lists every command and flag of ~leased~, the
[environment variables](#environment-variables) and the [exit codes](#exit-codes).
~leased COMMAND --help~ prints the same information, and ~leased --version~ prints the version.
~leased completion bash~ prints a shell completion script; ~zsh~, ~fish~ and ~powershell~ work too.

Commands print results to standard output and errors to standard error. Durations need a unit, as in
~30s~, ~1h30m~ or ~1d~. Integers can be written as ~30000~, ~30_000~ or ~3e4~.
A flag that takes no value is off unless its default is ~true~.
`

// cliReference renders docs/reference/cli.md.
func cliReference() string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(cliReferenceIntro, "~", "`"))
	commands := documentedCommands(newRoot(""))
	writeIndex(&b, commands[0].Root())
	shared := sharedFlags(commands)
	writeSharedSections(&b, commands, shared)
	for _, cmd := range commands {
		writeCommandSection(&b, cmd, shared)
	}
	b.WriteString("\n## Environment variables\n\n" +
		"A flag takes precedence over its variable. No other flag can be set by a variable.\n\n" +
		"| variable | meaning |\n| --- | --- |\n")
	for _, row := range environmentTable {
		fmt.Fprintf(&b, "| `%s` | %s |\n", row.Name, markdownText(row.Meaning))
	}
	b.WriteString("\n## Exit codes\n\n| code | meaning |\n| --- | --- |\n")
	for _, row := range cli.ExitCodes {
		fmt.Fprintf(&b, "| %d | %s |\n", row.Code, markdownText(row.Meaning))
	}
	return b.String()
}

// writeIndex writes a table of the top-level commands, in the groups of "leased --help".
func writeIndex(b *strings.Builder, root *cobra.Command) {
	link := func(cmd *cobra.Command, text string) string {
		return fmt.Sprintf("[`%s`](#%s)", text, strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
	}
	b.WriteString("\n| command | purpose | subcommands |\n| --- | --- | --- |\n")
	for _, group := range append(root.Groups(), &cobra.Group{}) { // the last has the ungrouped ones
		for _, cmd := range root.Commands() {
			if cmd.GroupID != group.ID || !cmd.IsAvailableCommand() {
				continue
			}
			var subs []string
			for _, sub := range documentedCommands(cmd) {
				subs = append(subs, link(sub, strings.TrimPrefix(sub.CommandPath(), cmd.CommandPath()+" ")))
			}
			fmt.Fprintf(b, "| %s | %s | %s |\n",
				link(cmd, cmd.Name()), markdownText(cmd.Short), strings.Join(subs, ", "))
		}
	}
}

// documentedCommands returns the commands below cmd in the order of its help, without help topics.
func documentedCommands(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(append(all, sub), documentedCommands(sub)...)
		}
	}
	return all
}

func writeCommandSection(b *strings.Builder, cmd *cobra.Command, shared map[string]bool) {
	fmt.Fprintf(b, "\n## %s\n", cmd.CommandPath())
	preformatted := regexp.MustCompile(`(?m)^\s`)
	var links []string
	for paragraph := range strings.SplitSeq(cmp.Or(cmd.Long, cmd.Short+"."), "\n\n") {
		switch title := sharedParagraphTitle(paragraph); {
		case title != "":
			links = append(links, sectionLink(title))
		case preformatted.MatchString(paragraph):
			fmt.Fprintf(b, "\n```text\n%s\n```\n", paragraph)
		default:
			fmt.Fprintf(b, "\n%s\n", markdownText(paragraph))
		}
	}
	if len(links) > 0 {
		fmt.Fprintf(b, "\nSee %s.\n", strings.Join(links, " and "))
	}
	usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
	if cmd.HasAvailableSubCommands() {
		usage = cmd.CommandPath() + " COMMAND"
		if cmd.LocalNonPersistentFlags().HasFlags() { // it also runs without a subcommand
			usage = cmd.CommandPath() + " [COMMAND]"
		}
	}
	fmt.Fprintf(b, "\nUsage: `%s`\n", usage)
	if cmd.Example != "" {
		example := regexp.MustCompile(`(?m)^  `).ReplaceAllString(cmd.Example, "")
		fmt.Fprintf(b, "\n```sh\n%s\n```\n", example)
	}
	writeFlags(b, cmd, shared)
}

// flagRow renders one flag. A description that ends in "(default: ...)" explains a zero default.
func flagRow(f *pflag.Flag) string {
	value, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	def := f.DefValue
	if strings.HasPrefix(def, "[") && strings.HasSuffix(def, "]") { // a list
		def = def[1 : len(def)-1]
	}
	if def == "false" {
		def = ""
	} else if def != "" {
		def = "`" + def + "`"
	}
	if m := regexp.MustCompile(` \(default: ([^()]+)\)$`).FindStringSubmatch(usage); m != nil {
		usage, def = strings.TrimSuffix(usage, m[0]), markdownText(m[1])
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", strings.ReplaceAll(name, "|", `\|`), def,
		strings.ReplaceAll(markdownText(usage), "\n", " "))
}

// markdownText escapes help text for Markdown, and formats the flags in it as code.
func markdownText(text string) string {
	text = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "[", `\[`).Replace(text)
	return regexp.MustCompile(`(^|[\s(])(--[a-z][a-z-]*)`).ReplaceAllString(text, "$1`$2`")
}
