package usage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/backup"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// A snapshot has one historyItem for each budget name, in order. Each is followed by the keys of
// its dictionary, the references of its dropped days, and its days. A day is one dayItem, the
// references of its interned keys, its other keys, and the pages and packed values of each series.
// Every list is written in chunks.

// chunkLen bounds the keys or pages in one snapshot item.
const chunkLen = 1024

// Header is the store's part of the header of a snapshot. The caller only encodes and decodes it.
type Header struct {
	Offset    int64        `cbor:"1,keyasint"`
	Histories int          `cbor:"2,keyasint,omitempty"`
	Gaps      []backup.Gap `cbor:"3,keyasint,omitempty"`
}

type historyItem struct {
	Budget    string         `cbor:"1,keyasint"`
	Retention budget.History `cbor:"2,keyasint"`
	Template  string         `cbor:"3,keyasint,omitempty"`
	Days      int            `cbor:"4,keyasint"`
	// The other fields exist from cluster version 9.
	Keys    int   `cbor:"5,keyasint,omitempty"` // of the dictionary
	Dropped []int `cbor:"6,keyasint,omitempty"` // the lengths of the lists of references
	Queued  bool  `cbor:"7,keyasint,omitempty"`
}

type dayItem struct {
	Day    int32        `cbor:"1,keyasint"`
	Keys   int          `cbor:"2,keyasint,omitempty"`
	Full   bool         `cbor:"3,keyasint,omitempty"`
	Series []seriesItem `cbor:"4,keyasint"`
	// The other fields exist from cluster version 9. Keys does not count the interned keys.
	Interned   int  `cbor:"5,keyasint,omitempty"`
	TotalsOnly bool `cbor:"6,keyasint,omitempty"`
}

type seriesItem struct {
	Metric string         `cbor:"1,keyasint"`
	Hour   int8           `cbor:"2,keyasint"`
	Start  budget.Instant `cbor:"3,keyasint"`
	Total  budget.Credits `cbor:"4,keyasint"`
	Other  budget.Credits `cbor:"5,keyasint,omitempty"`
	Pages  int            `cbor:"6,keyasint,omitempty"`
	// The estimated part exists from cluster version 8. Its pages follow those of the usage.
	EstimatedTotal budget.Credits `cbor:"7,keyasint,omitempty"`
	EstimatedOther budget.Credits `cbor:"8,keyasint,omitempty"`
	EstimatedPages int            `cbor:"9,keyasint,omitempty"`
	// The other fields exist from cluster version 9.
	Downtime        time.Duration `cbor:"10,keyasint,omitempty"`
	Blocks          int           `cbor:"11,keyasint,omitempty"`
	EstimatedBlocks int           `cbor:"12,keyasint,omitempty"`
}

// Snapshot holds the histories of a store for writing.
type Snapshot struct {
	histories []namedHistory // in any order
}

type namedHistory struct {
	name string
	history
	texts keyTexts // replaces history.dict, which is not frozen
}

// Snapshot returns the store's header, which is nil until the clock is set, and its histories. If
// frozen is true, another goroutine may write the snapshot while the store changes. Otherwise the
// snapshot is valid only until the next change.
func (s *Store) Snapshot(frozen bool) (header *Header, snap Snapshot) {
	if s.hour == 0 {
		return nil, snap
	}
	for name, h := range s.histories {
		named := namedHistory{name: name, history: *h}
		if h.dict != nil {
			named.texts = h.dict.texts
		}
		if frozen {
			named.texts, named.dropped = slices.Clone(named.texts), slices.Clone(h.dropped)
		}
		snap.histories = append(snap.histories, named)
	}
	if frozen {
		s.freezes++
		s.generation++
	}
	return &Header{s.offset, len(snap.histories), s.gaps}, snap
}

// Write writes the histories.
func (snap Snapshot) Write(w *codec.Writer) error {
	byName := func(a, b namedHistory) int { return cmp.Compare(a.name, b.name) }
	for _, h := range slices.SortedFunc(slices.Values(snap.histories), byName) {
		if err := h.write(w); err != nil {
			return err
		}
	}
	return nil
}

func (h *namedHistory) write(w *codec.Writer) error {
	numbers := newNumbering(h.texts, h.references())
	item := historyItem{Budget: h.name, Retention: h.Retention, Template: h.Template,
		Days: len(h.days), Keys: len(numbers.ids), Queued: h.queued}
	for _, l := range h.dropped {
		item.Dropped = append(item.Dropped, l.n)
	}
	if err := w.Encode(item); err != nil {
		return err
	}
	keyAt := func(i int) string { return h.texts.get(numbers.ids[i]) }
	if err := writeChunks(w, item.Keys, keyAt, codec.AppendText); err != nil {
		return err
	}
	for i := range h.dropped {
		if err := numbers.write(w, &h.dropped[i]); err != nil {
			return err
		}
	}
	for _, d := range h.days {
		if err := d.write(w, numbers); err != nil {
			return err
		}
	}
	return nil
}

func (d *day) write(w *codec.Writer, numbers numbering) error {
	interned := d.keys.internedLen()
	item := dayItem{Day: d.date, Keys: d.keys.len() - interned, Full: d.full, Interned: interned,
		TotalsOnly: d.totalsOnly}
	for _, r := range d.series {
		item.Series = append(item.Series,
			seriesItem{r.metric, r.hour, r.start, r.total, r.other, len(r.pages),
				r.estimated.total, r.estimated.other, len(r.estimated.pages), r.downtime,
				r.packed.blocks(), r.estimated.packed.blocks()})
	}
	if err := w.Encode(item); err != nil {
		return err
	}
	if interned > 0 {
		if err := numbers.write(w, &d.keys.interned.idList); err != nil {
			return err
		}
	}
	keyAt := func(i int) string { return d.keys.get(interned + i) }
	if err := writeChunks(w, item.Keys, keyAt, codec.AppendText); err != nil {
		return err
	}
	for _, r := range d.series {
		for _, c := range []*column{&r.column, &r.estimated} {
			pageAt := func(i int) *page { return c.pages[i] }
			if err := writeChunks(w, len(c.pages), pageAt, appendPage); err != nil {
				return err
			}
			if err := c.packed.write(w); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeChunks writes a list of n elements as arrays of at most chunkLen elements.
func writeChunks[T any](
	w *codec.Writer, n int, get func(int) T, appendOne func([]byte, T) []byte,
) error {
	for start := 0; start < n; start += chunkLen {
		end := min(n, start+chunkLen)
		b := codec.AppendHead(w.Buffer(), codec.Array, uint64(end-start))
		for i := start; i < end; i++ {
			b = appendOne(b, get(i))
		}
		if err := w.WriteItem(b); err != nil {
			return err
		}
	}
	return nil
}

func appendPage(b []byte, p *page) []byte {
	if p == nil {
		return append(b, codec.Null)
	}
	b = codec.AppendHead(b, codec.Array, pageLen)
	for _, n := range &p.used {
		b = codec.AppendInt(b, n)
	}
	return b
}

// Restore fills an empty store from a snapshot that was taken at cluster time now. It reads nothing
// if the header is nil, and does not check the invariants.
func (s *Store) Restore(in *codec.Reader, header *Header, now budget.Instant) error {
	if header == nil {
		return nil
	}
	s.offset, s.gaps = header.Offset, header.Gaps
	s.setHour(now)
	for i := range header.Histories {
		var item historyItem
		if err := in.Decode(&item); err != nil {
			return fmt.Errorf("usage history %d: %w", i, err)
		}
		if err := s.readHistory(in, item); err != nil {
			return fmt.Errorf("usage history of %.40q: %w", item.Budget, err)
		}
	}
	return nil
}

func (s *Store) readHistory(in *codec.Reader, item historyItem) (err error) {
	h := &history{Config: Config{Retention: item.Retention, Template: item.Template}}
	if s.histories[item.Budget] = h; item.Queued {
		s.enqueue(item.Budget)
	}
	if h.dict, err = readDictionary(in, item.Keys); err != nil {
		return err
	}
	for _, n := range item.Dropped {
		l, err := readReferences(in, h.dict, n)
		if err != nil {
			return err
		}
		h.dropped = append(h.dropped, l)
	}
	for range item.Days {
		d, err := readDay(in, h.dict)
		if err != nil {
			return err
		}
		h.days = append(h.days, d)
		s.grow(h, d, d.size())
	}
	h.dict.finishRestore()
	s.growShared(h, h.sharedSize())
	return nil
}

func readDay(in *codec.Reader, dict *dictionary) (*day, error) {
	var item dayItem
	if err := in.Decode(&item); err != nil {
		return nil, err
	}
	d := &day{date: item.Day, full: item.Full, totalsOnly: item.TotalsOnly}
	if item.Interned != 0 {
		l, err := readReferences(in, dict, item.Interned)
		if err != nil {
			return nil, err
		}
		d.keys = indexRows(internedRows{dict: dict, idList: l})
	}
	if err := readChunks(in, item.Keys, func(key string) { d.keys.add(key) }); err != nil {
		return nil, err
	}
	for _, it := range item.Series {
		r := series{metric: it.Metric, hour: it.Hour, start: it.Start, downtime: it.Downtime,
			column:    column{total: it.Total, other: it.Other},
			estimated: column{total: it.EstimatedTotal, other: it.EstimatedOther}}
		if err := r.read(in, it.Pages, it.Blocks); err != nil {
			return nil, err
		}
		if err := r.estimated.read(in, it.EstimatedPages, it.EstimatedBlocks); err != nil {
			return nil, err
		}
		d.series = append(d.series, r)
	}
	return d, nil
}

func (r *column) read(in *codec.Reader, pages, blocks int) error {
	err := readChunks(in, pages, func(used *block) {
		r.pages = append(r.pages, nil)
		if used != nil {
			r.pages[len(r.pages)-1] = &page{used: *used}
		}
	})
	if err == nil {
		r.packed, err = readPacked(in, blocks)
	}
	return err
}

// readChunks reads the n elements that writeChunks wrote, and passes each to add.
func readChunks[T any](in *codec.Reader, n int, add func(T)) error {
	for n > 0 {
		var chunk []T
		if err := in.Decode(&chunk); err != nil {
			return err
		}
		for _, x := range chunk {
			add(x)
		}
		n -= len(chunk)
	}
	return nil
}
