package client

import (
	"go/doc"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// maxDocLines is one screen of go doc.
const maxDocLines = 36

func TestThePackageIntroductionFitsOneScreen(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "doc.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(file.Doc.Text(), "\n# Routing")
	text := string(new(doc.Package).Text(introduction))
	if n := strings.Count(text, "\n"); n > maxDocLines {
		t.Errorf("go doc prints %d lines, want at most %d: move details to the types", n, maxDocLines)
	}
	got := regexp.MustCompile(`Limiter\.[A-Z]\w+`).FindAllString(text, -1)
	want := []string{"Limiter.Decide", "Limiter.Wait", "Limiter.Reserve"}
	if !slices.Equal(got, want) {
		t.Errorf("the comment teaches %v, want %v", got, want)
	}
}
