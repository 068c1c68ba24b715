package display

import (
	"io"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// Width returns the number of terminal columns that text occupies: two for East Asian characters
// and emoji, and none for combining marks.
func Width(text string) (columns int) {
	for _, r := range text {
		columns += runeWidth(r)
	}
	return columns
}

func runeWidth(r rune) int {
	if unicode.In(r, unicode.Mn, unicode.Me) {
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// Truncate shortens text to at most the given width, and escapes characters that move the cursor.
func Truncate(text string, columns int) string {
	text = strings.NewReplacer("\n", " ", "\t", " ").Replace(Escape(text))
	if Width(text) <= columns {
		return text
	}
	used := 1 // by the truncation mark
	for i, r := range text {
		if used += runeWidth(r); used > columns {
			return text[:i] + "~"[:min(1, max(0, columns))]
		}
	}
	return text
}

// Pad truncates or pads text to exactly the given width.
func Pad(text string, columns int) string {
	text = Truncate(text, columns)
	return text + strings.Repeat(" ", max(0, columns-Width(text)))
}

// tableGap is the minimum number of spaces between columns.
const tableGap = 3

// Table writes rows in aligned columns.
func Table(w io.Writer, rows [][]string) error {
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Width(cell)+tableGap)
		}
	}
	var b strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			b.WriteString(cell)
			if i < len(row)-1 {
				b.WriteString(strings.Repeat(" ", widths[i]-Width(cell)))
			}
		}
		b.WriteByte('\n')
	}
	_, err := io.WriteString(w, b.String())
	return err
}
