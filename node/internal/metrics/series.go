package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/leased-io/leased/budget"
)

// series is one of the series of a limit. They share their labels, since a scrape has thousands of
// them, and would spend most of its time on making labels.
type series struct {
	of      *prometheus.Desc
	labels  []*dto.LabelPair // in the order of their names
	counter bool             // or else a gauge
	n       budget.Credits
}

var _ prometheus.Metric = series{}

// Desc describes the series.
func (s series) Desc() *prometheus.Desc { return s.of }

// Write tells its labels and its present value.
func (s series) Write(to *dto.Metric) error {
	to.Label = s.labels
	if s.counter {
		to.Counter = &dto.Counter{Value: new(float64(s.n))}
	} else {
		to.Gauge = &dto.Gauge{Value: new(float64(s.n))}
	}
	return nil
}

// fates are the labels for what became of credits.
var fates = [...]*dto.LabelPair{fate("granted"), fate("returned"), fate("spent"), fate("expired")}

func fate(of string) *dto.LabelPair { return &dto.LabelPair{Name: new("fate"), Value: &of} }

// withFate returns the labels of a limit and a fate, which comes after "budget".
func withFate(labels []*dto.LabelPair, fate *dto.LabelPair) []*dto.LabelPair {
	return slices.Concat(labels[:1], []*dto.LabelPair{fate}, labels[1:])
}
