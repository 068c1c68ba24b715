//go:build linux

package process

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// page is a node's status page, open in a headless Chromium that is told what to do by the DevTools
// protocol over two pipes.
type page struct {
	proc    *proc
	out, in *os.File
	answers *bufio.Reader
	calls   int
	session string
}

// pageTimeout bounds one answer of the browser's.
const pageTimeout = 30 * time.Second

// openPage opens the page of the first node, which is there as long as the cluster.
func (s *stage) openPage() {
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		s.without("an open page: there is no chromium on PATH")
		return
	}
	// A headless browser cannot be given a client certificate, so a proxy presents it.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.nodes[0].http()})
	proxy.Transport = s.webTransport()
	server := httptest.NewServer(proxy)
	context.AfterFunc(s.ctx, server.Close)
	s.page, err = s.browse(chromium, server.URL)
	if err == nil {
		err = s.await(s.ctx, pageTimeout, "the page to have its data", func() (bool, string) {
			words, _, err := s.page.shows()
			return err == nil && hasBudget(words), fmt.Sprint(err)
		})
	}
	if err != nil {
		s.without("an open page: " + err.Error())
		s.closePage()
	}
}

// hasBudget reports whether there is any budget on the page, which shows the fullest ones.
func hasBudget(words string) bool {
	return slices.ContainsFunc(soakWorkloads, func(w Workload) bool {
		return strings.Contains(words, w.Name)
	})
}

func (s *stage) browse(chromium, address string) (*page, error) {
	profile := filepath.Join(s.o.Scratch, "browser")
	argv := []string{chromium, "--headless", "--remote-debugging-pipe", "--disable-gpu",
		"--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage",
		"--user-data-dir=" + profile}
	if os.Geteuid() == 0 {
		argv = append(argv, "--no-sandbox") // Chromium does not start as root otherwise
	}
	if err := os.MkdirAll(profile, 0o700); err != nil {
		return nil, err
	}
	p, log, err := newProc(s.logs(), "page", append(argv, "about:blank"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p.cmd.Env = append(os.Environ(), "TMPDIR="+profile) // it leaves something behind
	toBrowser, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	in, fromBrowser, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p.cmd.ExtraFiles = []*os.File{toBrowser, fromBrowser} // it reads from 3 and writes to 4
	is := &page{proc: p, out: out, in: in, answers: bufio.NewReader(in)}
	err = p.begin(s.sites[0].host, func() {})
	_, _ = toBrowser.Close(), fromBrowser.Close() // they are the browser's
	if err != nil {
		return nil, err
	}
	var target struct{ TargetID, SessionID string }
	err = is.call("Target.createTarget", map[string]any{"url": address}, &target)
	if err == nil {
		err = is.call("Target.attachToTarget",
			map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	}
	is.session = target.SessionID
	return is, errors.Join(err, is.call("Performance.enable", nil, nil))
}

// call makes one call and takes its result.
func (p *page) call(method string, params, result any) error {
	p.calls++
	call := map[string]any{"id": p.calls, "method": method}
	if params != nil {
		call["params"] = params
	}
	if p.session != "" {
		call["sessionId"] = p.session
	}
	text, err := json.Marshal(call)
	if err == nil {
		_, err = p.out.Write(append(text, 0))
	}
	if err == nil {
		err = p.in.SetReadDeadline(time.Now().Add(pageTimeout))
	}
	for err == nil {
		if text, err = p.answers.ReadBytes(0); err != nil {
			break
		}
		var answer struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		if err = json.Unmarshal(text[:len(text)-1], &answer); err != nil || answer.ID != p.calls {
			continue // it tells of other things, too
		}
		if answer.Error != nil {
			err = errors.New(answer.Error.Message)
		} else if result != nil {
			err = json.Unmarshal(answer.Result, result)
		}
		break
	}
	if err != nil {
		return fmt.Errorf("process: the browser: %s: %w", method, err)
	}
	return nil
}

// shows returns the words on the page, and what lives on its heap after a collection.
func (p *page) shows() (words string, heap float64, err error) {
	var is struct{ Result struct{ Value string } }
	err = p.call("Runtime.evaluate", map[string]any{"expression": "document.body.innerText"}, &is)
	if err == nil {
		err = p.call("HeapProfiler.collectGarbage", nil, nil)
	}
	var sums struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	if err == nil {
		err = p.call("Performance.getMetrics", nil, &sums)
	}
	for _, m := range sums.Metrics {
		if m.Name == "JSHeapUsedSize" {
			heap = m.Value
		}
	}
	return is.Result.Value, heap, err
}

// lookAtPage has the page show the budgets, and notes what it takes.
func (s *stage) lookAtPage() {
	if s.page == nil {
		return
	}
	words, heap, err := s.page.shows()
	if err == nil && !hasBudget(words) {
		err = fmt.Errorf("process: no budget is on the page: %.200q", words)
	}
	if err != nil {
		s.fail(judgeLiveness, "%v", err)
		return
	}
	s.levels.add("page", heapOf, heap)
}

// closePage ends the browser.
func (s *stage) closePage() {
	if s.page == nil {
		return
	}
	s.page.proc.kill()
	_, _ = s.page.out.Close(), s.page.in.Close()
	s.page = nil
}
