// Package look is what the pages of the project have in common: the style sheet that each begins
// with, how its files are put together, and how it says what it may run and load.
package look

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"io/fs"
	"strings"
)

// Style has the colours, light and dark, the type and the controls.
//
//go:embed base.css
var Style string

// Text returns a file of a page. It must be embedded, so that it is there.
func Text(files fs.FS, name string) string {
	text, err := fs.ReadFile(files, name)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Script joins the parts of a page's script, in order: files of a directory without their ".js".
// They share one scope.
func Script(files fs.FS, dir string, parts ...string) string {
	var b strings.Builder
	b.WriteString("(() => {\n\"use strict\";\n")
	for _, name := range parts {
		b.WriteString(Text(files, dir+"/"+name+".js"))
	}
	b.WriteString("})();\n")
	return b.String()
}

// Policy returns the content security policy of a page with one style and one script: it may show
// and run these, and load nothing. They are named by their hashes, so that no other would run, even
// if one came in by a name in the data. Pages that may do more add it.
func Policy(style, script string) string {
	return "default-src 'none'; style-src " + hash(style) + "; script-src " + hash(script)
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
