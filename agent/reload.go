package agent

import (
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/internal/budgetfile"
)

// pollInterval is how often the files are read. A change counts once two reads agree, so that a
// file is not taken while it is being written.
const pollInterval = 500 * time.Millisecond

// source is a set of files that is valid or invalid as a whole.
type source struct {
	name    string
	read    func(*fileReader) error
	parse   func([]budgetfile.File) (configsync.Version, error)
	syncer  *configsync.Syncer // set when the agent opens
	invalid atomic.Bool        // the latest files were rejected

	// Only one goroutine at a time uses these.
	first         *configsync.Version // until the syncer has it
	static        bool                // the files cannot be read again
	seen, handled [32]byte            // hashes of the latest read, and of the latest parsed one
}

// snapshot reads the files, and notes a hash of them or of the error.
func (s *source) snapshot() ([]budgetfile.File, error) {
	var r fileReader
	err := s.read(&r)
	hash := sha256.New()
	fmt.Fprintln(hash, err, r.stamps)
	for _, f := range r.files {
		fmt.Fprintln(hash, f.Name, len(f.Data))
		hash.Write(f.Data)
	}
	s.seen, s.static = [32]byte(hash.Sum(nil)), r.once && err == nil
	return r.files, err
}

// load reads the first version.
func (s *source) load() error {
	files, err := s.snapshot()
	if s.handled = s.seen; err != nil {
		return err
	}
	first, err := s.parse(files)
	s.first = &first
	return err
}

// openSources activates the first version of each source, and registers the sources' metrics.
func (a *Agent) openSources() {
	for _, s := range a.sources {
		s.syncer = configsync.New(s.name, a.client.Admin(), a.service, a.config.Logger)
		s.syncer.Source = a.config.Source
		s.syncer.Offer(*s.first)
		if s.first = nil; s.name == envoySource {
			a.envoy.InForce = s.syncer.InForce
		}
		labels := prometheus.Labels{"source": s.name}
		a.metrics.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leased_agent_config_current", ConstLabels: labels,
			Help: "1 if the present files of a source are in use, and 0 if they are not."},
			func() float64 {
				if s.invalid.Load() || !s.syncer.IsStored() {
					return 0
				}
				return 1
			}), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leased_agent_config_drift_budgets", ConstLabels: labels,
			Help: "Budgets of a source that the cluster lacks, or has with another definition."},
			func() float64 { return float64(s.syncer.Drift()) }))
	}
}

func (a *Agent) closeSources() {
	for _, s := range a.sources {
		s.syncer.Close()
	}
}

// reload offers the files that have changed, unless they are invalid. forced reloads a source even
// if its files have not changed.
func (a *Agent) reload(forced bool) {
	for _, s := range a.sources {
		if err := s.poll(forced); err != nil {
			a.config.Logger.Warn("the configuration is invalid: the previous one stays in use",
				"source", s.name, "error", err)
		}
	}
}

func (s *source) poll(forced bool) error {
	if s.static {
		return nil
	}
	before := s.seen
	files, err := s.snapshot()
	if !forced && (s.seen != before || s.seen == s.handled) {
		return nil
	}
	var next configsync.Version
	if s.handled = s.seen; err == nil {
		next, err = s.parse(files)
	}
	if err == nil {
		s.syncer.Offer(next)
	}
	s.invalid.Store(err != nil)
	return err
}
