//go:build nightly

package page

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// browser is a headless Chromium with one tab, which is told what to do by the DevTools protocol
// over two pipes.
type browser struct {
	t       *testing.T
	out     io.Writer
	answers chan answer
	session string
	calls   int
	said    []string // what the page's console said, errors of the content policy among it
}

type answer struct {
	ID     int             `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
	Result json.RawMessage `json:"result"`
	Error  *struct{ Message string }
}

// openBrowser skips the test unless it was asked for, and there is a Chromium.
func openBrowser(t *testing.T) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("there is no chromium on PATH: install Debian's package of that name")
	}
	toBrowser, out, _ := os.Pipe()
	in, fromBrowser, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	profile, err := os.MkdirTemp("", "leased-page-")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic",
		"--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--hide-scrollbars", "--user-data-dir=" + profile}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root otherwise
	}
	cmd := exec.CommandContext(context.Background(), path, append(args, "about:blank")...)
	cmd.ExtraFiles = []*os.File{toBrowser, fromBrowser} // it reads from 3 and writes to 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = toBrowser.Close(), fromBrowser.Close() // they are the browser's
	b := &browser{t: t, out: out, answers: make(chan answer, 1000)}
	go b.read(in) // it ends with the browser
	t.Cleanup(func() {
		b.session = ""
		b.call("Browser.close", nil)
		_ = cmd.Wait()            // it was told to end
		_ = os.RemoveAll(profile) // its helpers may still be writing there
	})
	var target struct{ TargetID, SessionID string }
	b.into(&target, "Target.createTarget", map[string]any{"url": "about:blank"})
	b.into(&target, "Target.attachToTarget",
		map[string]any{"targetId": target.TargetID, "flatten": true})
	b.session = target.SessionID
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		b.call(domain+".enable", nil)
	}
	return b
}

func (b *browser) read(in io.Reader) {
	defer close(b.answers)
	lines := bufio.NewReader(in)
	for {
		text, err := lines.ReadBytes(0)
		if err != nil {
			return
		}
		var a answer
		if json.Unmarshal(text[:len(text)-1], &a) == nil {
			b.answers <- a
		}
	}
}

// call makes one call and returns its result.
func (b *browser) call(method string, params any) json.RawMessage {
	b.t.Helper()
	b.calls++
	text, err := json.Marshal(map[string]any{"id": b.calls, "method": method, "params": params,
		"sessionId": b.session})
	if b.session == "" {
		text, err = json.Marshal(map[string]any{"id": b.calls, "method": method, "params": params})
	}
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := b.out.Write(append(text, 0)); err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
	patience := time.After(30 * time.Second)
	for {
		select {
		case a, ok := <-b.answers:
			switch {
			case !ok:
				b.t.Fatalf("%s: the browser has ended", method)
			case a.Method == "Log.entryAdded", a.Method == "Runtime.exceptionThrown":
				b.said = append(b.said, string(a.Params))
			case a.ID == b.calls && a.Error != nil:
				b.t.Fatalf("%s: %s", method, a.Error.Message)
			case a.ID == b.calls:
				return a.Result
			}
		case <-patience:
			b.t.Fatalf("%s: no answer", method)
		}
	}
}

func (b *browser) into(result any, method string, params any) {
	b.t.Helper()
	if err := json.Unmarshal(b.call(method, params), result); err != nil {
		b.t.Fatal(err)
	}
}

// eval returns what a script comes to, as text.
func (b *browser) eval(script string) string {
	b.t.Helper()
	var got struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	b.into(&got, "Runtime.evaluate",
		map[string]any{"expression": script, "returnByValue": true, "awaitPromise": true})
	if got.ExceptionDetails != nil {
		b.t.Fatalf("%s: %s", script, got.ExceptionDetails)
	}
	return fmt.Sprint(got.Result.Value)
}

// until waits until a script comes to true.
func (b *browser) until(script string) {
	b.t.Helper()
	b.eval(`new Promise((done, late) => {
		const began = Date.now();
		const look = () => (` + script + `) ? done(true) : Date.now() - began > 20000 ?
			late("never: " + document.body.innerText) : setTimeout(look, 20);
		look();
	})`)
}

// open shows a page in a window of some width, and waits until it has its data.
func (b *browser) open(url string, width int, scheme string) {
	b.t.Helper()
	b.show(url, width, scheme)
	b.until(`location.href !== "about:blank" && document.getElementById("main") &&
		!document.getElementById("main").hidden`)
}

// show shows a page in a window of some width.
func (b *browser) show(url string, width int, scheme string) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900,
		"deviceScaleFactor": 1, "mobile": width < 600})
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{
		{"name": "prefers-color-scheme", "value": scheme}}})
	b.call("Page.navigate", map[string]any{"url": url})
}

// key presses a key, which types text if that is not empty.
func (b *browser) key(key, text string) {
	b.t.Helper()
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": key, "text": text,
		"windowsVirtualKeyCode": map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key]})
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key})
}

// picture keeps a picture of the whole page among the test's artifacts.
func (b *browser) picture(name string) {
	b.t.Helper()
	var shot struct{ Data string }
	b.into(&shot, "Page.captureScreenshot", map[string]any{"captureBeyondViewport": true})
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(filepath.Join(b.t.ArtifactDir(), strings.ReplaceAll(name, " ", "-")+".png"),
			data, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
