package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// written is a budget file, and what the release read in it.
type written struct {
	From    string          `json:"from"`
	Text    string          `json:"text"`
	Budgets []budget.Budget `json:"budgets"`
}

// parse leaves the budget files that the release shipped and showed in its pages.
func parse(out string) error {
	pages, err := filepath.Glob("docs/*.md")
	if err != nil {
		return err
	}
	nested, err := filepath.Glob("docs/*/*.md")
	if err != nil {
		return err
	}
	pages = append(pages, nested...)
	files := []written{{From: "make/work.go", Text: policy}}
	for _, name := range append(pages, "README.md", "deploy/budgets.yaml") {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if filepath.Ext(name) == ".yaml" {
			files = append(files, written{From: name, Text: string(data)})
			continue
		}
		for i, block := range strings.Split("\n"+string(data), "\n```") {
			_, text, _ := strings.Cut(block, "\n")
			if i%2 == 1 && strings.HasPrefix(text, "budgets:") {
				files = append(files, written{From: name, Text: text})
			}
		}
	}
	for i := range files {
		if files[i].Budgets, err = budgetfile.Parse([]byte(files[i].Text)); err != nil {
			return err
		}
	}
	data, err := json.MarshalIndent(files, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "budgets.json"), append(data, '\n'), 0o666)
}
