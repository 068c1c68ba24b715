package objects

import (
	"bytes"
	"hash/fnv"
	"regexp"
	"sync/atomic"
)

const (
	// affinitySlots bounds the conversations that an Affinity remembers. Forgetting one costs a
	// rejected attempt, and no request fails for it.
	affinitySlots = 1 << 15
	// fingerprintLen is how much encrypted content identifies a conversation.
	fingerprintLen = 256
)

// Affinity is a direct-mapped cache of the deployments that can read conversations. The zero value
// is empty, and it is safe for concurrent use.
type Affinity struct {
	slots [affinitySlots]atomic.Uint64 // the high bits of a Conversation, and its Home
	used  atomic.Bool
}

// Lookup returns the home of the conversation in a request body, or zero.
func (a *Affinity) Lookup(body []byte) Home {
	if !a.used.Load() {
		return 0
	}
	if c := ConversationOf(body); c != 0 {
		if slot := a.slots[c%affinitySlots].Load(); slot>>homeBits == uint64(c)>>homeBits {
			return Home(slot & (1<<homeBits - 1))
		}
	}
	return 0
}

// Remember records the home of a conversation.
func (a *Affinity) Remember(c Conversation, home Home) {
	a.slots[c%affinitySlots].Store(uint64(c)>>homeBits<<homeBits | uint64(home))
	a.used.Store(true)
}

// Conversation is a hash of the first encrypted content of a conversation, which every later turn
// repeats. Zero means that there is none.
type Conversation uint64

// encryptedFields end the names of the fields with encrypted reasoning, compacted history, and the
// thinking signatures of Anthropic, Bedrock and Google.
var encryptedFields = []string{`ypted_content"`, `gnature"`, `redactedContent"`}

// ConversationOf returns the conversation of a request body, without parsing it.
func ConversationOf(body []byte) Conversation {
	for _, name := range encryptedFields {
		if c := hashFirstValue(body, name); c != 0 {
			return c
		}
	}
	if bytes.Contains(body, []byte(`"redacted_thinking"`)) {
		return hashFirstValue(body, `"data"`)
	}
	return 0
}

func hashFirstValue(body []byte, name string) Conversation {
	const space = " \t\r\n"
	for len(body) > 0 {
		_, body, _ = bytes.Cut(body, []byte(name))
		value, isKey := bytes.CutPrefix(bytes.TrimLeft(body, space), []byte(":"))
		value, isString := bytes.CutPrefix(bytes.TrimLeft(value, space), []byte(`"`))
		value, _, _ = bytes.Cut(value[:min(len(value), fingerprintLen)], []byte(`"`))
		if isKey && isString && len(value) > 0 {
			h := fnv.New64a()
			_, _ = h.Write(value) // it never fails
			return Conversation(h.Sum64())
		}
	}
	return 0
}

var (
	unreadableContent = regexp.MustCompile(`(?i)encrypt|decrypt|signature|redacted|compaction`)
	missingObject     = regexp.MustCompile(
		`(?i)\b(?:item|file|container|vector.store).{0,200}(?:not.found|does not exist)`)
)

// RejectsContent reports whether the body of a 400 response says that the provider cannot decrypt
// or verify a part of the conversation. Only OpenAI has an error code for that.
func RejectsContent(errorBody []byte) bool { return unreadableContent.Match(errorBody) }

// LacksObject reports whether the body of a 400 response says that an object of the input or of a
// tool is missing.
func LacksObject(errorBody []byte) bool { return missingObject.Match(errorBody) }
