// Package hosts rewrites a trace as if each of its recorders had run on a separate host, or as if
// rotation had deleted its beginning, and runs the trace checker on the result. It imports only the
// trace format and the checker, so that every harness can use it.
package hosts

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/leased-io/leased/trace"
)

const million = 1_000_000

// maxOffset is the largest difference between two hosts' clocks.
const maxOffset = 1000 * time.Hour

// maxWallOffset is how far a host's wall clock may be wrong, in either direction.
const maxWallOffset = 10 * time.Second

// Separate copies trace files into dir and returns the copies. Each recorder gets a clock with its
// own name, offset and rate, and a wall clock that is some seconds wrong, all determined by seed.
// All other bytes stay as they are.
//
// The rates are within the drift bound, in the direction that keeps a correct run correct. A node's
// clock may gain, because its stamps must not outrun it. A client's may lose, because its lifetimes
// must not exceed those that it was given. A client keeps its rate if it has recorded its own
// drifting clock, or if it holds parts, which it reuses by that clock.
func Separate(files []string, dir string, seed uint64) ([]string, error) {
	contents, headers := make([][]byte, len(files)), make([]trace.Event, len(files))
	nodeClocks, holdsParts := map[string]bool{}, map[string]bool{}
	for i, file := range files {
		var err error
		if contents[i], err = os.ReadFile(file); err != nil {
			return nil, err
		}
		h := &headers[i]
		if err := json.NewDecoder(bytes.NewReader(contents[i])).Decode(h); err != nil {
			return nil, fmt.Errorf("header of %s: %w", file, err)
		}
		if h.Role == trace.RoleNode {
			nodeClocks[h.Clock] = true
		} else if bytes.Contains(contents[i], []byte(trace.KindPartsAdmit)) {
			holdsParts[h.Recorder] = true
		}
	}
	copies := make([]string, len(files))
	for i, h := range headers {
		c := drawClock(&h, seed)
		if !nodeClocks[h.Clock] || holdsParts[h.Recorder] {
			c.ppm = 0
		}
		data := bytes.Replace(c.rewrite(contents[i]), []byte(`"clock":"`),
			fmt.Appendf(nil, `"clock":"host-%x:`, c.offset), 1)
		copies[i] = filepath.Join(dir, fmt.Sprintf("%04d-%s", i, filepath.Base(files[i])))
		if err := os.WriteFile(copies[i], data, 0o600); err != nil {
			return nil, err
		}
	}
	return copies, nil
}

// clock maps the readings of a recorded clock to those of a host.
type clock struct{ offset, ppm, wallOffset int64 }

// drawClock returns the same clock for all files of a recorder. Half of the rates are extreme.
func drawClock(header *trace.Event, seed uint64) clock {
	name := fnv.New64a()
	name.Write([]byte(header.Role + "/" + header.Recorder))
	r := rand.New(rand.NewPCG(seed, name.Sum64()))
	drift := max(0, header.DriftPPM)
	c := clock{offset: r.Int64N(int64(maxOffset)), ppm: min(drift, r.Int64N(2*drift+1))}
	c.wallOffset = r.Int64N(int64(2*maxWallOffset)) - int64(maxWallOffset)
	if header.Role != trace.RoleNode {
		c.ppm = -c.ppm
	}
	return c
}

func (c clock) read(at int64) int64 {
	rate := million + c.ppm
	return c.offset + at/million*rate + at%million*rate/million
}

var failOpenKind = []byte(`"kind":"` + trace.KindFailOpen + `"`)

// rewrite converts the fields that are readings of the recorder's clock. It works on the text, so
// that torn lines stay torn. A quote in a JSON string is escaped, so only names can match.
func (c clock) rewrite(data []byte) []byte {
	out := make([]byte, 0, len(data)+len(data)/4)
	for {
		before, after, found := bytes.Cut(data, []byte(`":`))
		if out = append(out, before...); !found {
			return out
		}
		out, data = append(out, `":`...), after
		convert := c.read
		switch string(before[bytes.LastIndexByte(before, '"')+1:]) {
		case "at", "first", "last":
		case "wall":
			convert = func(wall int64) int64 { return wall + c.wallOffset }
		case "elapsed": // The field is in cluster time, except in fail-open events.
			if line := out[bytes.LastIndexByte(out, '\n')+1:]; !bytes.Contains(line, failOpenKind) {
				continue
			}
			convert = func(d int64) int64 { return max(min(d, 1), c.read(d)-c.offset) }
		default:
			continue
		}
		rest := bytes.TrimLeft(data, "0123456789")
		if at, err := strconv.ParseInt(string(data[:len(data)-len(rest)]), 10, 64); err == nil {
			out, data = strconv.AppendInt(out, convert(at), 10), rest
		}
	}
}
