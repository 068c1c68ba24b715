package ignored

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestSettingsAreMergedAndBounded(t *testing.T) {
	var s Settings
	s.Addf("f:1", "field %d", 0)
	for i := range maxSettings + 3 {
		s.Addf("f:2", "field %d", i)
	}
	got := s.Warnings()
	if len(got) != maxSettings+1 || got[0] != "f:1: field 0 (and in 1 more places)" ||
		got[1] != "f:2: field 1" || got[maxSettings] != "3 more warnings are not shown" {
		t.Errorf("got %q", got)
	}
}

func TestFieldsAreCountedAndLoggedOnce(t *testing.T) {
	var log strings.Builder
	f, m := NewFields(slog.New(slog.NewTextHandler(&log, nil))), &emptypb.Empty{}
	if n := testing.AllocsPerRun(10, func() { f.NoteUnknown(m); f.NoteIf(false, m, "a") }); n != 0 {
		t.Errorf("got %g allocations without an ignored field", n)
	}
	for number := range protowire.Number(3) {
		m.ProtoReflect().SetUnknown(append(protowire.AppendTag(nil, 7+number, protowire.VarintType), 1))
		f.NoteUnknown(m)
	}
	if got := testutil.ToFloat64(f.Collector()); got != 3 || strings.Count(log.String(), "\n") != 1 ||
		!strings.Contains(log.String(), "field=google.protobuf.Empty.unknown number=7") {
		t.Errorf("got %g and %q", got, log.String())
	}
}
