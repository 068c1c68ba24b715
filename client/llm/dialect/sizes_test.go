package dialect

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestInputBoundAfterResponses(t *testing.T) {
	file := func(id string) string { return `{"content":[{"file_id":"` + id + `"}]}` }
	video := func(metadata string) string {
		return `{"contents":[{"parts":[{"fileData":{"fileUri":"files/b"}` + metadata + `}]}]}`
	}
	csv := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("1,2,", 10_000)))
	type exchange struct {
		body          string
		input, output int64
	}
	for name, tt := range map[string]struct {
		path, body string
		earlier    []exchange // the responses have the IDs r0, r1 and so on
		low, high  int64
	}{
		"a file that followed a response whose reasoning was dropped": {
			responses, `{"input":[` + file("a") + `]}`, []exchange{{`{"input":"Q"}`, 10, 20_000},
				{`{"previous_response_id":"r0","input":[` + file("a") + `]}`, 15_000, 10}},
			15_000, 17_000},
		"files that were reported alone and then together": {
			responses, `{"instructions":"New.","input":[` + file("a") + `,` + file("b") + `]}`,
			[]exchange{{`{"input":[` + file("a") + `]}`, 1000, 10},
				{`{"input":[` + file("b") + `]}`, 50_000, 10},
				{`{"input":[` + file("b") + `,` + file("a") + `],"instructions":"Old."}`, 51_000, 10}},
			51_000, 55_000},
		"a whole video after a clip of it": {
			generate, video(""), []exchange{{video(`,"videoMetadata":{"endOffset":"9s"}`), 2700, 10}},
			400_000, 400_000},
		"an inline CSV file": {
			generate, `{"contents":[{"parts":[{"inlineData":{"mimeType":"text/csv","data":"` + csv +
				`"}}]}]}`, nil, 40_000, 60_000},
	} {
		var e Estimator
		for i, x := range tt.earlier {
			e.Learn("f", read(t, provider(t, "openai"), tt.path, x.body),
				reporting(fmt.Sprint("r", i), x.input, x.output))
		}
		n := inputBound(&e, read(t, provider(t, "openai"), tt.path, tt.body))
		if n < tt.low || n > tt.high {
			t.Errorf("%s: got %d, want %d to %d", name, n, tt.low, tt.high)
		}
	}
}

func TestAnotherProcessUsesTheSizes(t *testing.T) {
	var first, second Estimator
	p := provider(t, "anthropic")
	sizes := first.Learn("f", read(t, p, messages, `{"thread":{"type":"create"},"messages":[{`+
		`"content":[{"type":"document","source":{"file_id":"a"}}]}]}`), reporting("r", 50_000, 10))
	for _, body := range []string{`{"thread":{"previous_message_id":"r"}}`,
		`{"messages":[{"content":[{"type":"document","source":{"file_id":"a"}}]}]}`} {
		if ids := second.Estimate("f", read(t, p, messages, body)).UnknownIDs; len(ids) != 1 {
			t.Errorf("%s: got %d unknown IDs", body, len(ids))
		}
		defer func() {
			if n := inputBound(&second, read(t, p, messages, body)); n < 50_000 || n > 50_300 {
				t.Errorf("%s: got %d", body, n)
			}
		}()
	}
	second.AddSizes(sizes)
	if got := first.Learn("f", read(t, p, messages, `{}`), reporting("s", 9, 9)); got != nil {
		t.Errorf("a response that is not stored has the sizes %v", got)
	}
}

func TestStoredContextIsLikelyCachedAsBefore(t *testing.T) {
	for _, tt := range [][3]string{
		{messages, `{"thread":{"type":"create"}}`, `{"thread":{"previous_message_id":"r"}}`},
		{responses, `{"conversation":"c"}`, `{"conversation":"c"}`},
		{generate, `{"cachedContent":"c"}`, `{"cachedContent":"c"}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			var e Estimator
			result := reporting("r", 100, 100)
			result.Usage.CacheRead = 100_000
			next := read(t, provider(t, "openai"), tt[0], tt[2])
			for _, want := range []int64{10_000, 10_000, 100_000} {
				if want == 10_000 {
					e.Learn("f", read(t, provider(t, "openai"), tt[0], tt[1]), result)
				}
				time.Sleep(cacheTTL * 2 / 3) //nolint:forbidigo // in a synctest bubble
				got := e.Estimate("f", next)
				n := got.LikelyPrice(next, 0, func(u Usage) int64 { return u.Input + u.CacheRead/10 })
				if n < want || n > want+300 {
					t.Errorf("%s: got %d, want %d", tt[2], n, want)
				}
			}
		})
	}
}
