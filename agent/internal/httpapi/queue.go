package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

const (
	// requestHeader names a waiting request, and clientHeader a client that reports backlogs. They are
	// headers so that earlier releases ignore them.
	requestHeader, clientHeader = "X-Leased-Request", "X-Leased-Client"
	// maxQueueIDBytes bounds both IDs.
	maxQueueIDBytes = 64
)

type backlogRequest struct {
	Client string         `json:"client"`
	Queues []backlogEntry `json:"queues"`
}

type backlogEntry struct {
	checkRequest
	Waiting *int64 `json:"waiting"`
}

func validateQueueID(field, id string) error {
	unprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if id == "" || len(id) > maxQueueIDBytes || strings.ContainsFunc(id, unprintable) {
		return fmt.Errorf("%s: is %.80q, must have 1..%d printable ASCII characters",
			field, id, maxQueueIDBytes)
	}
	return nil
}

// readQueueID returns the ID in an optional header, or rejects the request and returns false.
func readQueueID(w http.ResponseWriter, r *http.Request, header string) (string, bool) {
	values := r.Header[header]
	if len(values) == 0 {
		return "", true
	}
	err := validateQueueID(header, values[0])
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
	}
	return values[0], err == nil
}

func (h *handler) status(w http.ResponseWriter, r *http.Request) {
	request, ok := readRequest[statusRequest](w, r)
	if !ok {
		return
	}
	clientID, ok := readQueueID(w, r, clientHeader)
	if !ok {
		return
	}
	requestID, ok := readQueueID(w, r, requestHeader)
	if !ok {
		return
	}
	status, d := h.service.Status(r.Context(), request)
	if d.Outcome != admission.Allowed {
		writeDecision(w, &d)
		return
	}
	response := statusResponseOf(status)
	depth := h.service.QueueDepth(r.Context(), request.Caller, status, clientID, requestID)
	if response.QueuePosition = depth.Position; depth.FleetWide {
		response.FleetWaiting = &depth.Waiting
	}
	writeJSON(w, response)
}

func (h *handler) backlog(w http.ResponseWriter, r *http.Request) {
	var body backlogRequest
	if !readBody(w, r, &body) {
		return
	}
	backlogs, err := body.backlogs()
	if err != nil {
		reject(w, http.StatusBadRequest, "invalid", err.Error())
		return
	}
	d := h.service.ReportBacklogs(r.Context(), callerOf(r), body.Client, backlogs)
	writeDecision(w, &d)
}

func (b backlogRequest) backlogs() ([]admission.Backlog, error) {
	if n := len(b.Queues); n == 0 || n > MaxBatch {
		return nil, fmt.Errorf("queues: has %d entries, must have 1..%d", n, MaxBatch)
	}
	backlogs := make([]admission.Backlog, len(b.Queues))
	for i, entry := range b.Queues {
		var err error
		if backlogs[i], err = entry.backlog(); err != nil {
			return nil, fmt.Errorf("queues[%d].%w", i, err)
		}
	}
	return backlogs, validateQueueID("client", b.Client)
}

func (e backlogEntry) backlog() (b admission.Backlog, err error) {
	switch {
	case e.Cost != nil:
		return b, errors.New("cost: must be omitted, since a backlog counts calls")
	case e.Waiting == nil:
		return b, errors.New("waiting: is missing")
	case *e.Waiting < 0 || *e.Waiting > queuedepth.MaxCalls:
		return b, fmt.Errorf("waiting: is %d, must be in 0..%d", *e.Waiting, queuedepth.MaxCalls)
	}
	r, err := e.request()
	return admission.Backlog{Request: r, Calls: int(*e.Waiting)}, err
}
