package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"github.com/leased-io/leased/test/provider"
)

const stream = `{"model":"m","stream":true,"max_tokens":2000,"messages":[], "seed": 1e0 }`

// TestStreamsPassByteByByte: event names got lost, lines of a megabyte ended the reading, and
// keep-alives were wrapped. Only the field that makes a stream tell its usage is added to a call,
// and what it brings is taken out again.
func TestStreamsPassByteByByte(t *testing.T) {
	for _, a := range []provider.Answer{
		{Input: 9, Output: 5, Noise: true, CRLF: true, Pieces: 7},
		{Input: 9, Output: 5, LongLine: 1 << 20, Gzip: true},
	} {
		c := always(a)
		c.Now = func() time.Time { return time.Unix(1e9, 0) } // which is in the answers
		w := newWorld(t, c)
		d := w.door()
		straight := &door{world: w, via: direct, url: w.upstream.String()}
		for path, body := range map[string]string{
			chat:                           stream,
			chat + "?x=a%2Fb":              `{"stream":true,"stream_options":{"include_usage":true}}`,
			"/v1/responses":                stream,
			"/v1/messages":                 stream,
			"/model/a%2Fb/converse-stream": stream,
		} {
			_, want := straight.call(path, body)
			resp, got := d.call(path, body, "Accept-Encoding: gzip")
			if a.LongLine > 0 { // an event of more than 64 KiB is not held to be cleaned
				got = strings.ReplaceAll(got, `,"usage":null`, "")
				want = strings.ReplaceAll(want, `,"usage":null`, "")
			}
			if got != want {
				t.Errorf("%s: got %d bytes, want %d:\n%.300s\n%.300s", path, len(got), len(want), got, want)
			}
			if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") &&
				resp.Header.Get("X-Accel-Buffering") != "no" {
				t.Errorf("%s: a proxy may hold back %v", path, resp.Header)
			}
			all := w.provider.Requests()
			sent, asked := all[len(all)-1], `"stream_options":{"include_usage":true},`
			if path != chat {
				asked = ""
			}
			if got, want := string(sent.Body), "{"+asked+body[1:]; got != want || sent.Path != path {
				t.Errorf("the provider got %s %s\nwant %s %s", sent.Path, got, path, want)
			}
		}
	}
}

// TestEventsComeAtOnce: a proxy held back 16 KB, and the first word came after 17 seconds.
func TestEventsComeAtOnce(t *testing.T) {
	seen := make(chan struct{})
	w := newWorld(t, provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{Before: func(ctx context.Context, event int) {
			if event == 1 {
				select {
				case <-seen:
				case <-ctx.Done():
				}
			}
		}}
	}})
	for _, path := range []string{chat, "/v1/messages", "/model/m/converse-stream"} {
		resp, err := w.door().send(t.Context(), path, stream)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(resp.Body).ReadByte(); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		seen <- struct{}{}
		_ = resp.Body.Close()
	}
}

// TestACutStreamIsResetForOldProxies: nginx speaks HTTP/1.0 by default, or did for long, and passed
// on half an answer as a whole one.
func TestACutStreamIsResetForOldProxies(t *testing.T) {
	for ending, whole := range map[provider.Ending]bool{provider.Cut: false, provider.Whole: true} {
		d := newWorld(t, always(provider.Answer{Input: 100, Output: 50, Ending: ending})).door()
		conn, err := net.Dial("tcp", strings.TrimPrefix(d.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST %s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s", chat, len(stream), stream)
		text, err := io.ReadAll(conn)
		if (err == nil) != whole {
			t.Errorf("got %v behind %s", err, text)
		}
	}
}

// TestACutStreamBreaksTheConnection: of one that was ended cleanly, SDKs report a success with half
// of the text.
func TestACutStreamBreaksTheConnection(t *testing.T) {
	for name, ending := range map[string]provider.Ending{
		"reset": provider.Reset, "cut": provider.Cut,
	} {
		w := newWorld(t, always(provider.Answer{Input: 100, Output: 50, Ending: ending}))
		for _, path := range []string{chat, "/v1/messages", "/v1/responses"} {
			resp, err := w.door().send(t.Context(), path, stream)
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if err == nil || len(text) == 0 {
				t.Errorf("%s, %s: got %v behind %s", name, path, err, text)
			}
		}
	}
}

// TestWhoLeavesEarlyPays for the input and the text that came, and one who leaves right behind the
// last event pays all of it.
func TestWhoLeavesEarlyPays(t *testing.T) {
	text := make([]string, 100)
	for i := range text {
		text[i] = strings.Repeat("word ", 8) // 10 tokens
	}
	w := newWorld(t, provider.Config{Answer: func(provider.Request) provider.Answer {
		return provider.Answer{Text: text, Input: 1, Output: 1000,
			Before: func(ctx context.Context, event int) {
				if event == 50 {
					<-ctx.Done()
				}
			}}
	}})
	d := w.door()
	ctx, cancel := context.WithCancel(t.Context())
	resp, err := d.send(ctx, chat, stream)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(resp.Body, make([]byte, 4000)); err != nil { // some 17 events
		t.Fatal(err)
	}
	cancel()
	_ = resp.Body.Close()
	var spent int64
	w.eventually(func() bool {
		there, err := w.client.Admin().GetBudget(t.Context(), w.budget, "")
		if err != nil {
			t.Fatal(err)
		}
		spent = int64(there.Limits[1].Used - d.limiter.Status().Limits[1].Live)
		return d.Gateway.Status().Open == 0 && spent < 2000
	}, func() string { return "the call is still open" })
	if spent < 150 || spent > 600 {
		t.Errorf("%d tokens are spent, want those of the text that came", spent)
	}
}

// TestAUsageThatCameCounts, although its caller does not wait for the end of the connection.
func TestAUsageThatCameCounts(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Input: 100, Output: 50}))
	resp, err := w.door().send(t.Context(), "/v1/messages", stream)
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() && !strings.Contains(lines.Text(), "message_stop") {
	}
	_ = resp.Body.Close()
	w.wantSpent(1, 150)
}

// TestWebsocketsPayForEachAnswer: other proxies logged a usage of 0 for all of them.
func TestWebsocketsPayForEachAnswer(t *testing.T) {
	w := newWorld(t, always(provider.Answer{Input: 100, Output: 50}))
	d := w.door(withKey("sk-ours"), maxWait(0))
	config, err := websocket.NewConfig("ws"+strings.TrimPrefix(d.url, "http")+"/v1/responses", d.url)
	if err != nil {
		t.Fatal(err)
	}
	config.Protocol = []string{"openai-insecure-api-key.sk-callers"} // as browsers send it
	c, err := config.DialContext(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ask := func(want string) {
		t.Helper()
		if err := websocket.Message.Send(c, `{"type":"response.create","model":"m"}`); err != nil {
			t.Fatal(err)
		}
		for text := ""; !strings.Contains(text, want); {
			if err := websocket.Message.Receive(c, &text); err != nil {
				t.Fatal(err)
			}
		}
	}
	ask("response.completed")
	w.wantSpent(1, 150)
	if err := d.limiter.Record(map[string]int64{"tokens": tokensAnHour}); err != nil {
		t.Fatal(err)
	}
	ask("rate_limit_exceeded")
	if opened := w.provider.Requests()[0].Header; strings.Contains(fmt.Sprint(opened), "callers") ||
		opened.Get("Authorization") != "Bearer sk-ours" {
		t.Errorf("the provider got %v", opened)
	}
	if n := d.Gateway.Status().Calls["session"]; n != 1 {
		t.Errorf("%d websockets are counted", n)
	}
}

// TestStopClosesWebSocketsAfterTheirResponse covers an idle WebSocket, a busy one, and one that
// opens during the shutdown.
func TestStopClosesWebSocketsAfterTheirResponse(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.provider = provider.New(provider.Config{Answer: func(provider.Request) provider.Answer {
			time.Sleep(time.Minute) //nolint:forbidigo // in a synctest bubble
			return provider.Answer{}
		}})
		s.deploy("a", "openai")
		s.start()
		dial := func() *websocket.Conn {
			conn, err := s.via.(*http.Transport).DialContext(t.Context(), "tcp", "gateway:80")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			config, _ := websocket.NewConfig("ws://gateway/v1/responses?model=m", s.url)
			ws, err := websocket.NewClient(config, conn)
			if err != nil {
				t.Fatal(err)
			}
			return ws
		}
		wantLastResponse := func(name string, ws *websocket.Conn) {
			err := websocket.Message.Send(ws, `{"type":"response.create","model":"m"}`)
			for text := ""; err == nil && !strings.Contains(text, "response.completed"); {
				err = websocket.Message.Receive(ws, &text)
			}
			if err != nil {
				t.Errorf("the %s WebSocket got no complete response: %v", name, err)
			}
			if websocket.Message.Receive(ws, new(string)) == nil {
				t.Errorf("the %s WebSocket stays open", name)
			}
		}
		idle, busy := dial(), dial()
		time.AfterFunc(time.Second, s.Stop)
		wantLastResponse("busy", busy)
		if websocket.Message.Receive(idle, new(string)) == nil {
			t.Error("the idle WebSocket stays open")
		}
		wantLastResponse("late", dial())
	})
}
