package display

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"plain é 漢 🙂\n\t": "plain é 漢 🙂\n\t", "\x1b[31mred\x07": `\x1b[31mred\a`,
		"a\u202eb\u00a0c": `a\u202eb\u00a0c`, "\xff": "\ufffd", "a\rb": `a\rb`,
	} {
		if got := Escape(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// TestDevNull: cron gives /dev/null to the programs that it runs. 'leased top' drew on it
// for ever, and 'leased budget apply' asked it a question.
func TestDevNull(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	if IsTerminal(null) || IsTerminal(&bytes.Buffer{}) {
		t.Error("got a terminal")
	}
}

// TestWideNames: names in East Asian scripts, and emoji, pushed the columns behind them to the
// right.
func TestWideNames(t *testing.T) {
	var out strings.Builder
	err := Table(&out,
		[][]string{{"KEY", "USED"}, {"世蓮", "1"}, {"🚀x", "2"}, {"e\u0301", "3"}})
	want := "KEY    USED\n世蓮   1\n🚀x    2\ne\u0301      3\n"
	if err != nil || out.String() != want {
		t.Errorf("got %v\n%swant\n%s", err, out.String(), want)
	}
	if got := Truncate("世蓮株式会社", 6); got != "世蓮~" {
		t.Errorf("got %q", got)
	}
}
