package spend

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// encodeJob returns the request that submits a batch job. OpenAI's input file exists already.
func (c *call) encodeJob() (path, body string) {
	if c.api.provider == "openai" {
		return c.jobsPath(), fmt.Sprintf(`{"input_file_id":"file-input%024d","endpoint":%q,`+
			`"completion_window":"24h"}`, c.index, c.api.path)
	}
	_, params := c.encode()
	return c.jobsPath(), `{"requests":[` + c.joinItems(",", `"params":`+params) + `]}`
}

func (c *call) jobsPath() string {
	if c.api.provider == "openai" {
		return "/v1/batches"
	}
	return "/v1/messages/batches"
}

// joinItems returns an object with the fields for each request of a job.
func (c *call) joinItems(separator, fields string) string {
	var items []string
	for i := range c.items {
		items = append(items, fmt.Sprintf(`{"custom_id":"%d",%s}`, i, fields))
	}
	return strings.Join(items, separator)
}

// readJob retrieves a job that has ended through a gateway, which must then charge it.
func (p *platform) readJob(slot int, job *call) {
	read := &call{request: request{team: job.team}, process: p.gateways[slot].Load()}
	if p.do(read, http.MethodGet, job.jobsPath()+"/"+job.id, ""); read.status == http.StatusOK {
		p.mu.Lock()
		defer p.mu.Unlock()
		job.reads = append(job.reads, read)
	}
}

// jobSettled reports whether a job's results must have been charged by a time: the submitter has
// told the cluster of the job, and after that a connected gateway has seen its end.
func (c *call) jobSettled(at time.Time) bool {
	known := c.process.outages.deadline(c.to)
	return slices.ContainsFunc(c.reads, func(read *call) bool {
		o := read.process.outages
		return !read.from.Before(known) && !o.affect(read.interval) && !o.deadline(read.to).After(at)
	})
}

// jobObject matches the ID of a job or of one of its files, which ends with the index of the call.
var jobObject = regexp.MustCompile(`(batch_|input|output)(\d{24})`)

// serveJob serves the batch APIs. The provider bills a job when it accepts it.
func (p *platform) serveJob(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodPost {
		c, _ := p.nextAttempt(must(strconv.Atoi(r.Header.Get(callHeader))))
		now := time.Now()
		c.jobEnds.Store(new(now.Add(c.duration)))
		p.addCharge(charge{call: c, interval: interval{now, now.Add(c.duration)}, reported: true,
			cost: c.price(c.input, c.api.input, c.output), inputTokens: c.input, outputTokens: c.output})
		fmt.Fprint(w, c.jobStatus())
		return
	}
	if strings.HasSuffix(r.URL.Path, "/batches") { // as if newer jobs had displaced all from the list
		fmt.Fprint(w, `{"data":[]}`)
		return
	}
	object := jobObject.FindStringSubmatch(r.URL.Path)
	if object == nil {
		p.t.Errorf("the provider got an unexpected request for %s", r.URL)
		return
	}
	c := p.callAt(must(strconv.Atoi(object[2])))
	switch {
	case object[1] == "input":
		_, body := c.encode()
		fmt.Fprint(w, c.joinItems("\n", fmt.Sprintf(`"method":"POST","url":%q,"body":%s`,
			c.api.path, body)))
	case object[1] == "output":
		fmt.Fprint(w, c.joinItems("\n", fmt.Sprintf(`"response":{"status_code":200,"body":{"model":%q,`+
			`"usage":{"prompt_tokens":%d,"completion_tokens":%d}}}`, c.api.model, c.input, c.output)))
	case strings.HasSuffix(r.URL.Path, "/results"):
		fmt.Fprint(w, c.joinItems("\n", fmt.Sprintf(`"result":{"type":"succeeded","message":{`+
			`"type":"message","model":%q,"stop_reason":"end_turn",`+
			`"usage":{"input_tokens":%d,"output_tokens":%d}}}`, c.api.model, c.input, c.output)))
	default:
		fmt.Fprint(w, c.jobStatus())
	}
}

func (c *call) jobStatus() string {
	ended := !time.Now().Before(*c.jobEnds.Load())
	switch openAI := c.api.provider == "openai"; {
	case openAI && ended:
		return fmt.Sprintf(`{"id":"batch_%024d","object":"batch","status":"completed",`+
			`"output_file_id":"file-output%024d","endpoint":%q,"request_counts":{"completed":%d}}`,
			c.index, c.index, c.api.path, c.items)
	case openAI:
		return fmt.Sprintf(`{"id":"batch_%024d","object":"batch","status":"in_progress"}`, c.index)
	case ended:
		return fmt.Sprintf(`{"id":"msgbatch_%024d","type":"message_batch",`+
			`"processing_status":"ended","request_counts":{"succeeded":%d}}`, c.index, c.items)
	}
	return fmt.Sprintf(`{"id":"msgbatch_%024d","type":"message_batch",`+
		`"processing_status":"in_progress"}`, c.index)
}
