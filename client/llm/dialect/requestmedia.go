package dialect

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"regexp"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

const (
	// pageBytes is the assumed size of a document page, as base64.
	pageBytes = 64 << 10
	// A link does not reveal the length of a recording. Linked audio counts as linkedAudioSeconds,
	// and a linked video as linkedVideoPictures images.
	linkedAudioSeconds, linkedVideoPictures = 60, 8
	// wavHeader is the length of a WAV header, up to and including its byte rate.
	wavHeader = 32
)

// blob is an image, document or recording in a request, or a link to one.
type blob struct {
	size     int64  // as it is in the body; 0: there is no blob
	kind     string // the media type or its first part; empty for an image
	linked   bool
	id       uint64 // the fingerprint of a link to a stored file; otherwise 0
	byteRate int64  // bytes of size per second, for uncompressed audio; otherwise 0
}

// lastNames returns the last two member names of a path.
func lastNames(path []byte) (parent, name []byte) {
	i := bytes.LastIndexByte(path, '/')
	if i < 0 {
		return nil, path
	}
	return path[bytes.LastIndexByte(path[:i], '/')+1 : i], path[i+1:]
}

// medium reports whether a string is media or a link to it, and counts it if so. Providers charge
// for what media shows, not for its size.
func (r *requestReader) medium(path []byte, v jsonscan.Value) bool {
	if !r.isMediaPosition(path) {
		return false
	}
	parentBytes, nameBytes := lastNames(path)
	parent, name := string(parentBytes), string(nameBytes)
	if name == "*" || name == "url" && strings.HasSuffix(parent, "_url") {
		name = parent
	}
	switch {
	case name == "signature" || name == "thoughtSignature" || name == "thought_signature":
		r.overhead = clamp(r.overhead + v.Size) // the provider may bill the reasoning that it contains
	case string(path) == skillArchive:
		// The archive is unpacked in a container, and is not input.
	case name == "file_id" && parent == "*" && r.call.Format == Anthropic:
		return false // the file is in a container, and not in the context
	case name == "image_url", name == "result" && r.call.Format == OpenAI && encoded(v):
		r.Pictures++
	case name == "media_type" || name == "mimeType" || name == "mime_type":
		r.pending.kind = string(v.Text)
	case name == "file_id":
		r.pending = blob{size: 1, kind: r.pending.kind, linked: true, id: fingerprint(v.Text)}
	case name == "file_data" || name == "file_url" || name == "document_url":
		r.count(blobOf(v, "application/"))
	case name == "audio_url", parent == "input_audio" && name == "data":
		r.count(blobOf(v, "audio/"))
	case name == "video_url":
		r.count(blobOf(v, "video/"))
	case parent == "source" && name == "url", name == "fileUri" || name == "file_uri",
		name == "gcsUri" || name == "uri",
		(name == "data" || name == "bytes" || name == "bytesBase64Encoded") && encoded(v):
		r.pending = blobOf(v, r.pending.kind)
	case v.Size > jsonscan.MaxValue && namesMedia(name) && encoded(v):
		r.count(blobOf(v, kindOf(name)))
	default:
		return false
	}
	return true
}

// namesMedia reports whether a member name, such as inputImage or b64_json, stands for media.
func namesMedia(name string) bool {
	name = strings.ToLower(name)
	for _, word := range [...]string{"image", "mask", "audio", "video", "base64", "b64"} {
		if strings.Contains(name, word) {
			return true
		}
	}
	return false
}

// kindOf returns the kind of blob that a name or path implies.
func kindOf(name string) string {
	switch name = strings.ToLower(name); {
	case strings.Contains(name, "audio"):
		return "audio/"
	case strings.Contains(name, "video"):
		return "video/"
	case strings.Contains(name, "document/"):
		return "application/"
	}
	return ""
}

// blobOf describes a string that is base64, a data URL or a link.
func blobOf(v jsonscan.Value, kind string) blob {
	b := blob{size: max(v.Size, 1), kind: kind, linked: !encoded(v)}
	if googleFile.Match(v.Text) {
		b.linked, b.id = true, fingerprint(v.Text)
	}
	data := v.Text[bytes.IndexByte(v.Text, ',')+1:]
	var header [wavHeader + 1]byte
	if n := base64.StdEncoding.EncodedLen(len(header)); len(data) >= n {
		if _, err := base64.StdEncoding.Decode(header[:], data[:n]); err == nil {
			b.byteRate = wavByteRate(header[:]) * 4 / 3
		}
	}
	return b
}

// wavByteRate returns the bytes per second of a WAV file that begins with header, or 0 if it is
// something else.
func wavByteRate(header []byte) int64 {
	if len(header) < wavHeader || string(header[:4]) != "RIFF" || string(header[8:16]) != "WAVEfmt " {
		return 0
	}
	return int64(binary.LittleEndian.Uint32(header[28:]))
}

// closeBlob ends an object, which may have had data and its media type in either order.
func (r *requestReader) closeBlob(path []byte) {
	b := r.pending
	r.pending = blob{}
	if b.size > 0 && b.kind == "" {
		b.kind = kindOf(string(path))
	}
	switch {
	case b.linked && b.kind == "" && !bytes.Contains(bytes.ToLower(path), []byte("image")):
		r.block.link = b // the type of its content block may follow
	case b.size > 0:
		r.count(b)
	}
	if len(path) == 0 || path[len(path)-1] == '*' || under(path, "prompt/variables/") {
		r.closeBlock()
	}
}

// count adds a blob to the request.
func (r *requestReader) count(b blob) {
	kind, _, _ := strings.Cut(b.kind, "/")
	r.billing.audioInput = r.billing.audioInput || kind == "audio"
	switch {
	case kind == "" || kind == "image": // providers scale images to a bounded size
	case b.linked:
		r.addReference(b.id)
	case kind != "audio" && kind != "text":
		r.unsized++
	}
	switch {
	case kind == "video" && b.linked:
		r.Pictures += linkedVideoPictures
	case kind == "audio" && b.linked:
		r.AudioBytes = clamp(r.AudioBytes + linkedAudioSeconds*audioBytesPerSecond)
	case b.byteRate > 0:
		r.AudioBytes = clamp(r.AudioBytes + b.size*audioBytesPerSecond/b.byteRate)
	case kind == "audio" || kind == "video":
		r.AudioBytes = clamp(r.AudioBytes + b.size)
	case kind == "text" && !b.linked:
		r.TextBytes = clamp(r.TextBytes + b.size*3/4)
	case kind == "application" || kind == "text":
		r.Pages += 1 + b.size/pageBytes
	default:
		r.Pictures++
	}
}

// encoded reports whether a string looks like base64 or a data URL, and not like text.
func encoded(v jsonscan.Value) bool {
	for i, c := range v.Text {
		switch {
		case '0' <= c && c <= '9', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z',
			c == '+', c == '/', c == '-', c == '_', c == '=':
		case i < 128 && strings.IndexByte(":;,.", c) >= 0 && bytes.HasPrefix(v.Text, dataURL):
		case i >= 60 && (c == '\n' || c == '\r'): // MIME encoders wrap lines
		default:
			return false
		}
	}
	return len(v.Text) > 0
}

var (
	dataURL = []byte("data:")
	// googleFile matches the URI of a file that was uploaded to the Gemini API.
	googleFile = regexp.MustCompile(`^(?:https://[^/]+/v1[a-z]*/)?files/[\w-]+$`)
)
