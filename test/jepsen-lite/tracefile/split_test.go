package tracefile

import (
	"strings"
	"testing"

	"github.com/leased-io/leased/trace"
)

// TestSplit checks that a client's events are split by session, and that none is lost.
func TestSplit(t *testing.T) {
	header := trace.Event{Kind: trace.KindHeader, Version: trace.Version, Run: "second"}
	first := `{"kind":"header","at":1,"version":1,"run":"first","recorder":"f","role":"fleet"}` + "\n"
	admit := func(session string) string {
		return `{"kind":"admit","at":2,"session":` + session + `,"n":1}` + "\n"
	}
	gap, end := `{"kind":"gap","at":3,"n":4}`+"\n", `{"kind":"end","at":9}`+"\n"
	kept, split, err := splitLines(
		[]byte(first+admit("999")+admit("1000")+gap+admit("5")+end), header, 1000)
	if err != nil {
		t.Fatal(err)
	}
	if want := first + admit("999") + gap + admit("5") + end; string(kept) != want {
		t.Errorf("the first cluster's:\n%swant:\n%s", kept, want)
	}
	head, rest, _ := strings.Cut(string(split), "\n")
	if want := admit("1000") + gap + end; rest != want || !strings.Contains(head, `"second"`) {
		t.Errorf("the second cluster's:\n%swant its header and:\n%s", split, want)
	}
	whole := first + admit("5") + `{"kind":"adm`
	kept, split, err = splitLines([]byte(whole), header, 1000)
	if err != nil || split != nil || string(kept) != whole {
		t.Errorf("of one cluster: %q and %q, %v", kept, split, err)
	}
	if _, _, err := splitLines([]byte("what\n"), header, 1000); err == nil {
		t.Error("a file that is not a trace was split")
	}
}
