package objects

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// maxPages bounds the provider's pages that one request reads in search of a visible entry, and
	// maxFillPages those that it reads to fill its response.
	maxPages, maxFillPages = 500, 10
	// scanLimit is the largest page size that all lists with ID cursors accept.
	scanLimit = 100
	// tokenPrefix marks an encrypted page token, so that it names no object if it is used as an ID.
	tokenPrefix = "cursor_"
)

// List builds a team's page of a list from the provider's pages, which have the objects of all
// teams. SDKs stop at an empty page, so it reads on until it has an entry or the list ends.
type List struct {
	index *Index
	scope *Scope
	query url.Values // for the provider's next page
	// cursor is the parameter that continues a list from an ID.
	cursor   string
	backward bool
	byID     bool // the query has such a cursor, so page tokens do not apply

	hiddenCursor bool
	pages        int
	size         int               // of the provider's first page
	visible      []json.RawMessage // in the direction of paging
}

// NewList returns the list for a request with a decrypted query.
func (x *Index) NewList(s *Scope, api dialect.Format, query url.Values) *List {
	after, before := "after", "before"
	if api == dialect.Anthropic {
		after, before = "after_id", "before_id"
	}
	l := &List{index: x, scope: s, query: query, cursor: after}
	if query.Get(before) != "" && query.Get(after) == "" {
		l.cursor, l.backward = before, true
	}
	l.byID = query.Get(l.cursor) != ""
	for _, name := range pageTokens {
		encoded, ours := strings.CutPrefix(query.Get(name.parameter), tokenPrefix)
		if token, err := base64.RawURLEncoding.DecodeString(encoded); ours && err == nil {
			query.Set(name.parameter, string(token))
			l.hiddenCursor = true
		}
	}
	return l
}

// Query returns the query for the provider's next page. If it has a cursor that is hidden from the
// caller, the caller must not get the provider's error, which may quote the cursor.
func (l *List) Query() (query string, hiddenCursor bool) { return l.query.Encode(), l.hiddenCursor }

// Add takes the provider's next page. It returns the caller's response, or nil if it needs another
// page.
func (l *List) Add(ctx context.Context, body []byte, home Home) ([]byte, error) {
	p, err := parsePage(body)
	if err != nil {
		return nil, err
	}
	if l.pages++; l.pages == 1 {
		l.size = len(p.entries)
	}
	if l.backward {
		slices.Reverse(p.entries)
	}
	if l.byID {
		p.token = ""
	}
	if err := l.filter(ctx, p.entries); err != nil {
		return nil, err
	}
	switch {
	case !l.advance(p):
		return l.response(p, home)
	case l.pages == maxPages:
		return nil, fmt.Errorf("the provider's next %d pages have no object of this team: request "+
			"larger pages, or objects by their IDs", maxPages)
	}
	l.hiddenCursor = true
	return nil, nil
}

// filter keeps the team's entries, with encrypted IDs, and those that all teams share.
func (l *List) filter(ctx context.Context, texts []json.RawMessage) error {
	entries, ids := make([]entry, len(texts)), make([]string, 0, len(texts))
	for i, text := range texts {
		entries[i] = parseEntry(text)
		if ids = append(ids, entries[i].id()); entries[i].batchID() != "" {
			ids = append(ids, entries[i].batchID())
		}
	}
	owners, since, err := l.index.find(ctx, indexTimeout, ids...)
	if err != nil {
		return err
	}
	s, isLegacy := l.scope, l.scope.isLegacy()
	if len(s.secrets) == 0 {
		return errors.New("it has not loaded the cluster's secret yet")
	}
	for i, e := range entries {
		owner, indexed := owners[indexHash(e.id())]
		inherited := !indexed
		if inherited {
			owner, indexed = owners[indexHash(e.batchID())]
		}
		switch o, owned := s.owned(e.id(), owner); {
		case owned:
			o.batchOutput, o.plain = e.isBatchOutput(), o.plain && !inherited
			if inherited {
				l.index.enqueue(s.entryOf(o, false))
			}
			s.present(o)
			l.visible = append(l.visible, s.encrypter(o).all(texts[i]))
		case !indexed && (isLegacy && e.createdBefore(since) || isKeyword(e.ID)):
			l.visible = append(l.visible, texts[i])
		case !indexed && l.filtersBy(e.id()) && (isLegacy || s.asPresented("", e.id()) != e.id()):
			// The request has proved the owner, for example of a tool's output, by an encrypted ID.
			l.visible = append(l.visible, s.encrypter(object{plain: true}).all(texts[i]))
		}
	}
	return nil
}

// filtersBy reports whether Anthropic's parameter "ids" has a provider's ID.
func (l *List) filtersBy(id string) bool {
	ids := strings.Join(slices.Concat(l.query["ids"], l.query["ids[]"]), ",")
	return id != "" && slices.Contains(strings.Split(ids, ","), id)
}

// advance moves the query past a page, and reports whether the response needs the next one.
func (l *List) advance(p *page) bool {
	if p.token != "" { // it cannot point into a page, so the response has one page's entries
		l.query.Del("page_token")
		l.query.Set(p.tokenName.parameter, p.token)
		return len(l.visible) == 0
	}
	if !p.hasMore || len(p.entries) == 0 {
		return false
	}
	l.byID = true
	l.query.Set(l.cursor, parseEntry(p.entries[len(p.entries)-1]).ID)
	l.query.Set("limit", strconv.Itoa(max(l.size, scanLimit)))
	return len(l.visible) == 0 || len(l.visible) < l.size && l.pages < maxFillPages
}

// response replaces the entries and cursors of the last page that was read.
func (l *List) response(p *page, home Home) ([]byte, error) {
	if p.entries = l.visible; l.byID && len(p.entries) > l.size {
		p.entries, p.hasMore = p.entries[:l.size], true
	}
	if l.backward {
		slices.Reverse(p.entries)
	}
	if p.token != "" { // it may contain the ID of another team's object
		p.token = l.scope.encrypt(
			object{id: tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(p.token)), home: home})
	}
	return p.encode()
}
