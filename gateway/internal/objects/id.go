package objects

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math/big"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/jsonscan"
)

// An encrypted ID is the provider's type prefix, such as "resp_", the marker, a format character,
// and the digits of this number:
//
//	0x01 | tag | AES-CTR(home and flag | rest of the ID)
//
// The tag is an HMAC of the prefix, the format and the plaintext, and is also the IV (the SIV
// construction), so encryption is deterministic. Callers store these IDs: never change the layout.
const (
	marker = "zlsd"
	// formatText has base 36, because Google's SDKs accept only lower-case letters and digits.
	formatText = '0'
	// formatHex packs a hexadecimal ID and has base 62. That keeps OpenAI's IDs within 64 characters,
	// beyond which agents drop or truncate them.
	formatHex = '1'

	tagLen, homeLen = 12, 3
	homeBits        = 23 // the remaining bit is object.batchOutput
	minDigits       = 21 // of the shortest number
	maxPrefixLen    = 12
	// maxPackedLen keeps every encrypted ID longer than the provider's, on which padding relies.
	maxPackedLen = 64
	// maxIDLen bounds an encrypted ID, because base conversion takes quadratic time. maxString bounds
	// a string of a response that is encrypted, so that a request can have the result.
	maxIDLen, maxString = jsonscan.MaxRaw, jsonscan.MaxRaw / 2
)

// Home identifies a deployment within IDs. Zero means none.
type Home uint32

// HomeOf returns the Home of the deployment with a name.
func HomeOf(deployment string) Home {
	sum := sha256.Sum256([]byte(deployment))
	return max(1, Home(binary.BigEndian.Uint32(sum[:])>>(32-homeBits)))
}

// object determines the ID that callers see.
type object struct {
	id          string // the provider's
	home        Home
	batchOutput bool // it is a file of responses, which have IDs themselves
	plain       bool // callers see the provider's ID
	owner       int  // see Scope.owner
}

// idCipher encrypts the IDs of one owner under one secret.
type idCipher struct {
	macKey []byte
	block  cipher.Block
}

func newIDCipher(secret access.ObjectSecret, owner string) idCipher {
	block, _ := aes.NewCipher(mac(secret, "encrypt ", []byte(owner))) // 32 bytes are a valid key
	return idCipher{mac(secret, "authenticate ", []byte(owner)), block}
}

func mac(key []byte, context string, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	_, _ = h.Write(append([]byte(context), data...)) // it never fails
	return h.Sum(nil)
}

func (c idCipher) encrypt(o object) string {
	prefix, rest := cutTypePrefix(o.id)
	format, data := byte(formatText), []byte(rest)
	if packed, err := hex.DecodeString(rest); err == nil && prefix != "" &&
		len(rest) <= maxPackedLen && rest == strings.ToLower(rest) {
		format, data = formatHex, packed
	}
	home := uint32(o.home) << 1
	if o.batchOutput {
		home |= 1
	}
	data = append(binary.BigEndian.AppendUint32(nil, home)[4-homeLen:], data...)
	head := prefix + marker + string(format)
	tag := mac(c.macKey, head, data)[:tagLen]
	c.xor(tag, data)
	number := append(append([]byte{1}, tag...), data...)
	return head + new(big.Int).SetBytes(number).Text(baseOf(format))
}

// decrypt returns the object of an ID for which isEncrypted holds, or false if the ID belongs to
// another owner or secret, or was altered.
func (c idCipher) decrypt(id string) (object, bool) {
	prefix, rest := cutTypePrefix(id)
	format, digits := rest[len(marker)], rest[len(marker)+1:]
	n, ok := new(big.Int).SetString(digits, baseOf(format))
	if !ok || n.Sign() < 0 {
		return object{}, false
	}
	number := n.Bytes()
	if len(number) < 1+tagLen+homeLen || number[0] != 1 {
		return object{}, false
	}
	tag, data := number[1:1+tagLen], number[1+tagLen:]
	c.xor(tag, data)
	if !hmac.Equal(tag, mac(c.macKey, id[:len(id)-len(digits)], data)[:tagLen]) {
		return object{}, false
	}
	home := Home(data[0])<<16 | Home(data[1])<<8 | Home(data[2])
	if rest = string(data[homeLen:]); format == formatHex {
		rest = hex.EncodeToString(data[homeLen:])
	}
	return object{id: prefix + rest, home: home >> 1, batchOutput: home&1 == 1}, true
}

func (c idCipher) xor(tag, data []byte) {
	var iv [aes.BlockSize]byte
	copy(iv[:], tag)
	cipher.NewCTR(c.block, iv[:]).XORKeyStream(data, data)
}

func baseOf(format byte) int {
	if format == formatHex {
		return 62
	}
	return 36
}

// isEncrypted reports whether an ID has the form of an encrypted one.
func isEncrypted(id string) bool {
	_, rest := cutTypePrefix(id)
	rest, marked := strings.CutPrefix(rest, marker)
	return marked && len(rest) > minDigits && len(id) <= maxIDLen &&
		(rest[0] == formatText || rest[0] == formatHex)
}

// cutTypePrefix splits an ID after a prefix such as "resp_" or "file-", which clients check.
func cutTypePrefix(id string) (prefix, rest string) {
	n := strings.IndexFunc(id, func(c rune) bool { return c < 'a' || c > 'z' })
	if n < 1 || n > maxPrefixLen || n == len(id)-1 || id[n] != '_' && id[n] != '-' {
		return "", id
	}
	return id[:n+1], id[n+1:]
}

// idLen returns the length of the ID at the start of text, without the full stop of a sentence.
func idLen(text string) int {
	n := strings.IndexFunc(text, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') &&
			c != '_' && c != '-' && c != '.'
	})
	if n >= 0 {
		text = text[:n]
	}
	return len(strings.TrimRight(text, "."))
}

// replaceWords replaces each word of a text or URL that could be an ID. The function also gets the
// text before the word.
func replaceWords(text string, replace func(before, word string) string) string {
	var out strings.Builder
	for at, n := 0, 0; at < len(text); at += n {
		if n = 0; text[at] != '.' {
			n = idLen(text[at:])
		}
		if n > 0 {
			out.WriteString(replace(text[:at], text[at:at+n]))
			continue
		}
		if n = 1; text[at] == '%' {
			n = min(len("%2F"), len(text)-at)
		}
		out.WriteString(text[at : at+n])
	}
	return out.String()
}
