package main

import (
	"bytes"
	"fmt"
	"math"
)

const leasedColor, peerColor = "#2563eb", "#8c959f"

// systems are the systems in the throughput chart, from top to bottom. Each has 64 callers on one
// limit.
var systems = []struct{ label, benchmark, metric, color string }{
	{"leased, with leases (default)", "BenchmarkLeased/adaptive/callers=64", "admissions/s",
		leasedColor},
	{"Redis, pipelined", "BenchmarkPerUser/strict", "redis-pipelined-decisions/s", peerColor},
	{"Redis, plain", "BenchmarkPerUser/strict", "redis-decisions/s", peerColor},
	{"leased, strict mode", "BenchmarkPerUser/strict", "wal-decisions/s", leasedColor},
	{"Redis, durable", "BenchmarkPerUser/strict", "redis-durable-decisions/s", peerColor},
	{"gubernator, 3 nodes", "BenchmarkGubernator/nodes=3/batching/callers=64", "admissions/s",
		peerColor},
	{"etcd, 3 nodes (Put only)", "BenchmarkEtcd/callers=64", "admissions/s", peerColor},
}

const chartHead = `<svg xmlns="http://www.w3.org/2000/svg" width="860" height="%d" ` +
	`viewBox="0 0 860 %[1]d" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">
<title>Throughput of leased, Redis, gubernator and etcd</title>
<rect width="860" height="%[1]d" fill="#fff"/>
<text x="24" y="30" font-size="17" font-weight="bold">Admissions per second (log scale)</text>
<text x="24" y="52" fill="#57606a">64 concurrent callers, one limit that is too large to ` +
	`exhaust. leased runs on 3 nodes with fsync.</text>
<text x="24" y="%d" font-size="11" fill="#57606a">%s</text>
`

// chart returns the throughput chart as SVG. It plots points, because the length of a bar has no
// meaning on a logarithmic axis.
func (r results) chart() ([]byte, error) {
	const (
		left, top, step = 260, 72, 34
		// The axis runs from 10^first to 10^last.
		first, last, decade = 3, 8, 110
	)
	x := func(v float64) float64 { return left + (math.Log10(v)-first)*decade }
	bottom := top + step*len(systems)
	var b bytes.Buffer
	fmt.Fprintf(&b, chartHead, bottom+60, bottom+46, r.machine)
	for e := first; e <= last; e++ {
		v := math.Pow10(e)
		fmt.Fprintf(&b, `<path d="M%.0f %dV%d" stroke="#e6e9ed"/>`+
			`<text x="%.0f" y="%d" text-anchor="middle" font-size="11">%s</text>`+"\n",
			x(v), top, bottom, x(v), bottom+16, grouped(v))
	}
	for i, s := range systems {
		v, err := r.value(s.benchmark, s.metric)
		if err != nil {
			return nil, err
		}
		y := top + step*i + step/2
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`, left-12, y+4, s.label)
		fmt.Fprintf(&b, `<path d="M%d %dH%.0f" stroke=%q stroke-dasharray="2 3"/>`,
			left, y, x(v), s.color)
		fmt.Fprintf(&b, `<circle cx="%.0f" cy="%d" r="7" fill=%q/>`, x(v), y, s.color)
		fmt.Fprintf(&b, `<text x="%.0f" y="%d" font-weight="bold">%s</text>`+"\n",
			x(v)+13, y+4, significant(v))
	}
	b.WriteString("</svg>\n")
	return b.Bytes(), nil
}
