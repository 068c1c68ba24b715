package fsm_test

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
)

func init() { register(generator{"update", 6, (*world).update}) }

// holds is what a client remembers of its holds and records.
type holds struct {
	ids     uint16
	sent    []direct.Hold
	records []direct.Record
}

// newID returns an ID that no durable reservation has.
func (h *holds) newID() direct.ID {
	h.ids++
	return direct.ID{0, 1, byte(h.ids), byte(h.ids >> 8)}
}

// addHolds adds holds to some parts of an item.
func (w *world) addHolds(c *directClient, b *direct.Batch, item int, parts []direct.Part) {
	all := memory[holds](w)
	for i, p := range parts {
		if w.state.Version() < 10 || w.oneIn(2) {
			continue
		}
		h := direct.Hold{Item: item, Part: i, ID: all.newID(),
			Lifetime: pick(w, time.Second, time.Minute, time.Hour)}
		h.Transit = time.Duration(all.ids%3) * time.Second
		if st, _ := w.state.Budget(c.sessions[p.Session].budget, ""); !w.oneIn(4) {
			h.Cost = w.cost(st.Budget)
		}
		if h.Named = w.oneIn(3); h.Named && len(all.sent) > 0 && w.oneIn(2) { // it may be a retry
			old := all.sent[len(all.sent)-1]
			h.ID, h.Cost, h.Lifetime = old.ID, old.Cost, old.Lifetime
		}
		if h.Named {
			h.Nonce = uint64(all.ids)
		}
		b.Holds, all.sent = append(b.Holds, h), append(all.sent, h)
	}
}

// update sends a batch that has only updates.
func (w *world) update() {
	if u := w.updates(); u != nil {
		w.batch(fsm.Command{Decide: &direct.Batch{Updates: u}})
	}
}

// updates settles and renews recent holds, and sends a new record or repeats one. It returns nil
// before version 10.
func (w *world) updates() *direct.Updates {
	if w.state.Version() < 10 {
		return nil
	}
	all, u := memory[holds](w), &direct.Updates{}
	for _, h := range all.sent[max(0, len(all.sent)-8):] {
		if w.oneIn(2) {
			u.Renewals = append(u.Renewals, h.ID)
		}
		if w.oneIn(3) {
			used := slices.Clone(h.Cost)
			for i := range used {
				used[i].N = w.amount(0, 1, 10, 1000)
			}
			u.Settlements = append(u.Settlements,
				direct.Settlement{ID: h.ID, Used: used, Cancel: w.oneIn(5), Nonce: pick(w, 0, h.Nonce)})
		}
	}
	if len(all.records) == 0 || !w.oneIn(4) {
		r := w.record(direct.ID{0, 2, pick[byte](w, 0, 1, 2)}) // of one of three clients
		r.Seq = uint64(len(all.records))
		all.records = append(all.records, r)
	}
	u.Records = []direct.Record{all.records[len(all.records)-1]}
	return u
}

func (w *world) record(id direct.ID) direct.Record {
	b, _ := w.budget()
	caller := w.caller(b.Name)
	r := direct.Record{ID: id, Budget: b.Name, Key: []byte(caller.Key), Amount: caller.Amount,
		Used: w.cost(b), Age: pick(w, 0, time.Second, time.Hour),
		Span: pick(w, 0, time.Minute, budget.MaxPer)}
	if caller.Key == "" && len(caller.Labels) > 0 {
		r.Key = []byte(direct.EncodeLabels(caller.Labels))
	}
	if w.oneIn(2) {
		r.Reserved = w.cost(b)
	}
	return r
}
