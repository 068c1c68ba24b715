package usage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/core/backup"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

// A snapshot has one historyItem for each budget name, in order. Each is followed by its days, and
// a day is one dayItem, its keys in chunks, and the pages of each series in chunks.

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
}

type dayItem struct {
	Day    int32        `cbor:"1,keyasint"`
	Keys   int          `cbor:"2,keyasint,omitempty"`
	Full   bool         `cbor:"3,keyasint,omitempty"`
	Series []seriesItem `cbor:"4,keyasint"`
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
	// Downtime exists from cluster version 9.
	Downtime time.Duration `cbor:"10,keyasint,omitempty"`
}

// Snapshot holds the histories of a store for writing.
type Snapshot struct {
	histories []namedHistory // in any order
}

type namedHistory struct {
	name string
	history
}

// Snapshot returns the store's header, which is nil until the clock is set, and its histories. If
// frozen is true, another goroutine may write the snapshot while the store changes. Otherwise the
// snapshot is valid only until the next change.
func (s *Store) Snapshot(frozen bool) (header *Header, snap Snapshot) {
	if s.hour == 0 {
		return nil, snap
	}
	for name, h := range s.histories {
		snap.histories = append(snap.histories, namedHistory{name, *h})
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
		if err := w.Encode(historyItem{h.name, h.Retention, h.Template, len(h.days)}); err != nil {
			return err
		}
		for _, d := range h.days {
			if err := d.write(w); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *day) write(w *codec.Writer) error {
	item := dayItem{Day: d.date, Keys: d.keys.Len(), Full: d.full}
	for _, r := range d.series {
		item.Series = append(item.Series,
			seriesItem{r.metric, r.hour, r.start, r.total, r.other, len(r.pages),
				r.estimated.total, r.estimated.other, len(r.estimated.pages), r.downtime})
	}
	if err := w.Encode(item); err != nil {
		return err
	}
	if err := writeChunks(w, d.keys.Len(), d.keys.Get, codec.AppendText); err != nil {
		return err
	}
	for _, r := range d.series {
		for _, pages := range [][]*page{r.pages, r.estimated.pages} {
			pageAt := func(i int) *page { return pages[i] }
			if err := writeChunks(w, len(pages), pageAt, appendPage); err != nil {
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
		b = codec.AppendInt(b, int64(n))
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
		h := &history{Config: Config{Retention: item.Retention, Template: item.Template}}
		s.histories[item.Budget] = h
		for range item.Days {
			d, err := readDay(in)
			if err != nil {
				return fmt.Errorf("usage history of %.40q: %w", item.Budget, err)
			}
			h.days = append(h.days, d)
			s.grow(h, d, d.size())
		}
	}
	return nil
}

func readDay(in *codec.Reader) (*day, error) {
	var item dayItem
	if err := in.Decode(&item); err != nil {
		return nil, err
	}
	d := &day{date: item.Day, full: item.Full}
	if err := readChunks(in, item.Keys, func(key string) { d.addKey(key) }); err != nil {
		return nil, err
	}
	for _, it := range item.Series {
		r := series{metric: it.Metric, hour: it.Hour, start: it.Start, downtime: it.Downtime,
			column:    column{total: it.Total, other: it.Other},
			estimated: column{total: it.EstimatedTotal, other: it.EstimatedOther}}
		if err := r.readPages(in, it.Pages); err != nil {
			return nil, err
		}
		if err := r.estimated.readPages(in, it.EstimatedPages); err != nil {
			return nil, err
		}
		d.series = append(d.series, r)
	}
	return d, nil
}

func (r *column) readPages(in *codec.Reader, n int) error {
	return readChunks(in, n, func(used *[pageLen]budget.Credits) {
		r.pages = append(r.pages, nil)
		if used != nil {
			r.pages[len(r.pages)-1] = &page{used: *used}
		}
	})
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
