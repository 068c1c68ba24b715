package twin

import "github.com/leased-io/leased/trace"

// progressEvery events lie between two calls of Options.Progress: a few milliseconds.
const progressEvery = 4096

// progressReporter is a source that knows how many of its bytes were read.
type progressReporter interface {
	Progress() (read, total int64)
}

var _ progressReporter = (*trace.Reader)(nil)

// countProgress counts an event, and calls Options.Progress if that is due.
func (c *checker) countProgress() {
	if c.sinceProgress++; c.sinceProgress < progressEvery || c.opts.Progress == nil {
		return
	}
	c.sinceProgress = 0
	var read, total int64
	add := func(in *input) {
		if a, ok := in.feed.(*ahead); ok {
			read, total = read+a.batch.read, total+a.batch.total
		}
	}
	for _, r := range c.replicas {
		add(&r.input)
	}
	for _, p := range c.processes {
		add(&p.input)
	}
	c.opts.Progress(read, total)
}
