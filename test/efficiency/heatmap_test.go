package efficiency

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The geometry of the heat map, in pixels.
const (
	labelWidth, headerHeight = 216, 118
	boxWidth, boxHeight      = 36, 22
	methodGap, panelGap      = 6, 22
)

var (
	mapMethods   = []string{"Allow", "Decide", "Wait"}
	mapProcesses = []int{1, 3, 20, 200}
	// mapColours go from good to bad.
	mapColours = []string{"#bfdbfe", "#e3eefd", "#fef3c7", "#fdc98a", "#f69b7f"}
)

// panel is one half of the heat map. Each box shows the worst value among its cells.
type panel struct {
	title  string
	value  func(result) float64
	sign   float64   // 1 if a larger value is worse, and -1 otherwise
	steps  []float64 // the worst value of each colour but the last
	misses func(result) bool
}

var panels = []panel{
	{"Served, as a share of an exact counter", func(r result) float64 { return r.served }, -1,
		[]float64{0.99, 0.95, 0.9, 0.75}, result.missesServed},
	{"Commands in the log per decision", func(r result) float64 { return r.commands }, 1,
		[]float64{0.5, 1.2, 2, 3}, result.missesCommands},
}

// row returns the label of the cell's row in the heat map.
func (c cell) row() string {
	switch {
	case c.life != "":
		return c.kind + ", a process per request"
	case c.keys > 0:
		return c.kind + ", per key"
	case 100*c.rtt > 3*c.per:
		return c.kind + ", round trip over 3 %"
	case c.maxCost > 1:
		return c.kind + ", costs above 1"
	case c.kind == "slots":
		return c.kind
	case c.amount >= 1000:
		return c.kind + ", large limit"
	case c.per < time.Minute:
		return c.kind + ", small limit per second"
	}
	return c.kind + ", small limit per minute"
}

// column returns the index of the cell's method, and that of the smallest fleet at least its size.
func (c cell) column() (method, processes int) {
	processes, _ = slices.BinarySearch(mapProcesses, c.processes)
	return slices.Index(mapMethods, strings.TrimSuffix(c.method, "Slot")),
		min(processes, len(mapProcesses)-1)
}

func heatMap(results []result) string {
	var rows []string
	for _, r := range results {
		rows = append(rows, r.row())
	}
	slices.Sort(rows)
	rows = slices.Compact(rows)
	panelWidth := len(mapMethods)*(len(mapProcesses)*boxWidth+methodGap) + panelGap
	width, height := labelWidth+len(panels)*panelWidth, headerHeight+len(rows)*boxHeight+20
	svg := &strings.Builder{}
	fmt.Fprintf(svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" `+
		`viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="12" `+
		`fill="#1f2328" text-anchor="middle">
<title>leased beside an exact central counter</title>
<rect width="%[1]d" height="%[2]d" fill="#fff"/>
<g text-anchor="start"><text x="16" y="26" font-size="17" font-weight="bold">`+
		`leased beside an exact central counter</text>
<text x="16" y="46" fill="#57606a">Each box shows the worst of its cells. `+
		`A red outline marks a missed target.</text></g>
`, width, height)
	for i, label := range append([]string{"processes:"}, rows...) {
		fmt.Fprintf(svg, `<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n",
			labelWidth-8, headerHeight+i*boxHeight-7, label)
	}
	for i, p := range panels {
		p.draw(svg, labelWidth+i*panelWidth, rows, results)
	}
	return svg.String() + "</svg>\n"
}

func (p panel) draw(svg *strings.Builder, left int, rows []string, results []result) {
	methodWidth := len(mapProcesses)*boxWidth + methodGap
	fmt.Fprintf(svg, `<text x="%d" y="74" font-size="14" font-weight="bold">%s</text>`+"\n",
		left+len(mapMethods)*methodWidth/2, p.title)
	for m, method := range mapMethods {
		fmt.Fprintf(svg, `<text x="%d" y="94">%s</text>`+"\n",
			left+m*methodWidth+(methodWidth-methodGap)/2, method)
		for n, processes := range mapProcesses {
			x := left + m*methodWidth + n*boxWidth
			fmt.Fprintf(svg, `<text x="%d" y="%d">%d</text>`+"\n", x+boxWidth/2, headerHeight-7, processes)
			for i, row := range rows {
				cells := slices.DeleteFunc(slices.Clone(results), func(r result) bool {
					itsMethod, itsProcesses := r.column()
					return itsMethod != m || itsProcesses != n || r.row() != row
				})
				if len(cells) > 0 {
					p.drawBox(svg, x, headerHeight+i*boxHeight, cells)
				}
			}
		}
	}
}

func (p panel) drawBox(svg *strings.Builder, x, y int, cells []result) {
	worst, colour, outline := p.value(cells[0]), 0, ""
	for _, r := range cells {
		worst = p.sign * max(p.sign*worst, p.sign*p.value(r))
	}
	for colour < len(p.steps) && p.sign*worst > p.sign*p.steps[colour] {
		colour++
	}
	if slices.ContainsFunc(cells, p.misses) {
		outline = ` stroke="#b91c1c" stroke-width="1.5"`
	}
	fmt.Fprintf(svg, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"%s/>`+
		`<text x="%d" y="%d" font-size="11">%.2f</text>`+"\n",
		x+1, y+1, boxWidth-2, boxHeight-2, mapColours[colour], outline, x+boxWidth/2, y+15, worst)
}
