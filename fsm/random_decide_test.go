package fsm_test

import (
	"bytes"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
)

func init() { register(generator{"decide", 16, (*world).decide}) }

// directClient is what a client remembers of the sessions that it sends batches under.
type directClient struct {
	sessions []directSession
	sent     []*direct.Batch   // by serial, from 1
	answers  map[uint64][]byte // by serial
	granted  []direct.ItemID
}

type directSession struct {
	direct.Session
	budget string
	parent bool
}

// openDirectSession returns a parent session or the session of one account. Its ID is 0 if the
// cluster refuses it.
func (w *world) openDirectSession() directSession {
	b, _ := w.budget()
	for name := b.Name; name != "" && !w.oneIn(8); name = w.state.ParentOf(name) {
		w.removeWhatNeedsLeases(name)
	}
	c := w.caller(b.Name)
	if b.Keyed && !w.oneIn(4) {
		c.Key, c.Labels, c.Parent = "", nil, true
	}
	res := w.commit(fsm.Command{OpenSession: &c})
	return directSession{direct.Session{ID: res.Session, Revision: res.Revision}, b.Name, c.Parent}
}

// removeWhatNeedsLeases turns a budget's slots into fixed windows, and sometimes removes its
// sharing. Both need leases before version 10, so from then on it often does nothing.
func (w *world) removeWhatNeedsLeases(name string) {
	st, _ := w.state.Budget(name, "")
	b := st.Budget.Canonical()
	if b.Sharing == nil && !slices.ContainsFunc(b.Limits, budget.Limit.Concurrent) ||
		w.state.Version() >= 10 && !w.oneIn(3) {
		return
	}
	for i, l := range b.Limits {
		if l.Concurrent() {
			b.Limits[i] = budget.Limit{Metric: l.Metric, Amount: 100, Per: l.Per}
		}
	}
	if b.Plans = nil; w.oneIn(2) {
		b.Sharing = nil
	}
	w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
}

// decide sends a few batches in quick succession, so that their charges are still outstanding.
func (w *world) decide() {
	if w.state.Version() < fsm.LatestVersion && !w.oneIn(8) {
		return
	}
	c := memory[directClient](w)
	if len(c.sessions) == 0 || c.sessions[0].ID == 0 || w.oneIn(10) {
		*c = directClient{answers: map[uint64][]byte{}}
		for range pick(w, 1, 1, 2) {
			c.sessions = append(c.sessions, w.openDirectSession())
		}
	}
	if w.oneIn(25) {
		w.batch(fsm.Command{Return: &fsm.Return{Session: c.sessions[0].ID, Close: true}})
	}
	for n := pick(w, 1, 2, 3); n > 0 && len(c.sessions) > 0; n-- {
		b := w.nextBatch(c)
		if b.Serial != 0 && w.oneIn(8) {
			continue // it is delayed, and may be sent later
		}
		c.learn(w, b, w.commit(fsm.Command{Decide: b}))
		if n > 1 && w.oneIn(3) { // the next batch refunds or confirms charges of a retired limit
			w.editBudget(w.budget())
		}
		w.now = w.now.Add(pick(w, 0, time.Millisecond, 200*time.Millisecond))
	}
}

// nextBatch returns a new batch, one without items, or a copy of an earlier one.
func (w *world) nextBatch(c *directClient) *direct.Batch {
	b := &direct.Batch{}
	for _, ss := range c.sessions {
		b.Sessions = append(b.Sessions, ss.Session)
	}
	next := uint64(len(c.sent) + 1)
	switch {
	case len(c.sent) > 0 && w.oneIn(5):
		*b = *pick(w, c.sent[max(0, len(c.sent)-4):]...)
		next, b.Unused = b.Serial, nil
	case !w.oneIn(6):
		b.Serial, b.TTL = next, pick(w, 250*time.Millisecond, 5*time.Second, 2*time.Minute)
		w.addItems(c, b)
		c.sent = append(c.sent, b)
	}
	b.Floor = next - min(next, pick[uint64](w, 0, 0, 1, 3, next))
	for _, id := range c.granted[max(0, len(c.granted)-8):] {
		if w.oneIn(3) { // some are repeated, or are of confirmed batches
			b.Unused = append(b.Unused, id)
		}
	}
	if w.state.Version() >= 10 && w.oneIn(3) {
		b.Updates = w.updates()
	}
	return b
}

func (w *world) addItems(c *directClient, b *direct.Batch) {
	for item := range 1 + w.IntN(5) {
		var parts []direct.Part
		for range pick(w, 1, 1, 1, 2, 3) {
			parts = append(parts, w.directPart(c))
		}
		b.Items = direct.AppendItem(b.Items, parts...)
		w.addHolds(c, b, item, parts)
		if w.oneIn(8) {
			b.Reserved = append(b.Reserved,
				direct.Reserved{Item: item, Limit: w.IntN(3), Amount: w.amount(1, 5, 30)})
		}
		if w.oneIn(20) {
			b.Forbidden = append(b.Forbidden, item)
		}
	}
}

func (w *world) directPart(c *directClient) direct.Part {
	p := direct.Part{Session: w.IntN(len(c.sessions))}
	ss := c.sessions[p.Session]
	if ss.parent {
		caller := w.caller(ss.budget)
		if p.Key = caller.Key; p.Key == "" {
			p.Key = direct.EncodeLabels(caller.Labels)
		}
	}
	ownAmounts := w.oneIn(5)
	for name := ss.budget; name != ""; name = w.state.ParentOf(name) {
		st, _ := w.state.Budget(name, "")
		for _, l := range st.Budget.Limits {
			p.Cost = append(p.Cost, min(w.amount(0, 1, 1, 1, 10, 30), l.Bound()+1, budget.MaxAmount))
			if ownAmounts && l.Refills() {
				p.Amounts = append(p.Amounts, 0)
			} else if ownAmounts {
				p.Amounts = append(p.Amounts, w.amount(0, 2, 20, 2000))
			}
		}
	}
	return p
}

// learn takes the result of a batch, and checks its answers.
func (c *directClient) learn(w *world, b *direct.Batch, res fsm.Result) {
	switch res.Code {
	case fsm.CodeUnknownSession:
		c.sessions = nil
	case fsm.CodeChanged:
		c.sessions[res.Limit].Revision = res.Revision
		if !w.oneIn(4) {
			again := *b
			again.Sessions = slices.Clone(b.Sessions)
			again.Sessions[res.Limit].Revision = res.Revision
			c.learn(w, &again, w.commit(fsm.Command{Decide: &again}))
		}
	case fsm.CodeDone:
		if first, known := c.answers[b.Serial]; !known {
			c.answers[b.Serial] = res.Decided.Answers
			c.readAnswers(b, res.Decided)
		} else if !bytes.Equal(first, res.Decided.Answers) || len(res.Decided.Denials) > 0 {
			failf("batch %d was decided twice", b.Serial)
		}
	}
}

func (c *directClient) readAnswers(b *direct.Batch, d *fsm.Decided) {
	var a direct.Answer
	reader, item, denied := direct.NewAnswerReader(d.Answers), 0, 0
	for ; reader.Next(&a); item++ {
		switch {
		case a.Verdict <= direct.Denied && (a.Duration <= 0 || a.Duration > budget.MaxWait),
			(a.Verdict == direct.Forbidden) != slices.Contains(b.Forbidden, item):
			failf("item %d of batch %d is answered %+v", item, b.Serial, a)
		case a.Verdict == direct.Granted:
			c.granted = append(c.granted, direct.ItemID{Serial: b.Serial, Item: item})
		case a.Verdict <= direct.TooLarge:
			denied++
		}
	}
	if reader.Err() != nil || item != b.Len() || denied != len(d.Denials) {
		failf("batch %d of %d items has %d answers, and %d of %d denials: %v",
			b.Serial, b.Len(), item, len(d.Denials), denied, reader.Err())
	}
}
