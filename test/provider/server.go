package provider

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Config is what a fake provider is like. The zero value has no limits and answers well.
type Config struct {
	// Now is the provider's clock; nil: time.Now.
	Now func() time.Time
	// Limits are those of each model. The empty name has those of all that are not named, of which
	// each has its own.
	Limits map[string]Limit
	// Answer decides on each answer; nil: the zero Answer. It is called for calls that the limits
	// allow.
	Answer func(Request) Answer
	// BillsAbandoned says that an answer is made and charged to its end though its caller has left.
	BillsAbandoned bool
	// CountLimit is how many calls a minute may count tokens; 0: any.
	CountLimit int64
}

// Request is a call as the provider has got it.
type Request struct {
	At     time.Time
	Method string
	Path   string // as it was sent, with the query
	Header http.Header
	Body   []byte
	Host   string
	Remote string // the connection
	Model  string
	Stream bool

	api    api
	fields object // of the body
}

// Server is a fake provider. It is safe for concurrent use.
type Server struct {
	config Config

	mu       sync.Mutex
	requests []Request
	charges  []*charge
	counts   []*charge
	ledger   []LedgerEntry
	refused  int
	left     int
	open     int
	batches  []object
}

// New returns a provider, which is an http.Handler.
func New(c Config) *Server {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Answer == nil {
		c.Answer = func(Request) Answer { return Answer{} }
	}
	return &Server{config: c}
}

// Report is what a provider has seen.
type Report struct {
	Calls   int // that were allowed
	Refused int // with status 429, for a limit
	Left    int // whose caller did not wait for the end
	Open    int // that are being answered
	Tokens  int64
	// WorstRequests and WorstTokens are the most that any 60 seconds had.
	WorstRequests, WorstTokens int64
}

// Report returns what was seen so far.
func (s *Server) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := Report{Calls: len(s.charges), Refused: s.refused, Left: s.left, Open: s.open}
	for _, c := range s.charges {
		r.Tokens += c.used
	}
	r.WorstRequests, r.WorstTokens = worst(s.charges)
	return r
}

// Requests returns all that has come, in order.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// ServeHTTP answers one call.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the caller is gone
	}
	req := Request{
		At: s.config.Now(), Method: r.Method, Path: r.URL.RequestURI(), Header: r.Header.Clone(),
		Body: body, Host: r.Host, Remote: r.RemoteAddr,
	}
	req.api = apiOf(r)
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	_ = d.Decode(&req.fields) // forms are none
	if req.api != nil {
		req.Model, req.Stream = req.api.model(r, req.fields)
	}
	s.mu.Lock()
	s.requests = append(s.requests, req)
	s.mu.Unlock()
	switch {
	case r.Header.Get("Upgrade") != "":
		s.session(w, r, req)
	case req.api == nil || r.Method != http.MethodPost:
		s.other(w, req)
	case strings.Contains(req.Path, "ount"): // count_tokens, countTokens
		s.count(w, req)
	default:
		s.answer(w, r, req)
	}
}

// admission is what the limits say of a call.
type admission struct {
	limit  Limit
	charge *charge // nil: it is refused
	asked  int64
	after  time.Duration // when it fits; 0: never
	told   http.Header
}

// admit charges a call if the limits allow it.
func (s *Server) admit(req *Request) admission {
	prompt := int64(len(req.Body)+3) / 4
	limit, named := s.config.Limits[req.Model]
	if !named {
		limit = s.config.Limits[""]
	}
	a := admission{limit: limit, asked: prompt}
	if limit.CapAhead {
		a.asked += req.OutputCap()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	req.At = s.config.Now() // in the order of the charges
	of := slices.DeleteFunc(slices.Clone(s.charges),
		func(c *charge) bool { return c.model != req.Model })
	ok, after := limit.allows(req.At, of, a.asked)
	if !ok {
		s.refused++
		a.after = after
		tokensOnly := Limit{Tokens: limit.Tokens, Window: limit.Window}
		if fits, _ := tokensOnly.allows(req.At, of, a.asked); fits {
			a.limit.Tokens = 0 // only the request limit is exceeded
		}
		return a
	}
	a.charge = &charge{model: req.Model, at: req.At, tokens: a.asked, used: prompt}
	s.charges = append(s.charges, a.charge)
	s.open++
	a.told = limit.headers(*req, of, a.asked)
	return a
}

// settle corrects what an admission was charged.
func (s *Server) settle(a admission, used int64, left bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	if left {
		s.left++
	}
	if a.charge.used = used; !a.limit.Keeps {
		a.charge.tokens = used
	}
}

// answer admits a call and answers it.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, req Request) {
	admitted := s.admit(&req)
	if admitted.charge == nil {
		req.api.refuse(w, req, admitted.limit, admitted.asked, admitted.after)
		return
	}
	a := s.config.Answer(req)
	a.complete(int64(len(req.Body)+3) / 4)
	made := &delivery{answer: &a, request: r, w: w, headers: admitted.told}
	defer func() { s.settle(admitted, s.bill(req, made), made.left) }()
	made.do(req)
}

// OutputCap returns the output cap of a request, or 0 if it has none.
func (r Request) OutputCap() int64 {
	settings := []object{r.fields}
	for _, name := range []string{"generationConfig", "inferenceConfig"} {
		if inner, ok := r.fields[name].(object); ok {
			settings = append(settings, inner)
		}
	}
	for _, in := range settings {
		for _, name := range []string{
			"max_tokens", "max_completion_tokens", "max_output_tokens", "maxOutputTokens", "maxTokens",
		} {
			if n, ok := in[name].(json.Number); ok {
				tokens, _ := n.Int64()
				return tokens
			}
		}
	}
	return 0
}
