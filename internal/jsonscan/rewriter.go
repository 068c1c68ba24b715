package jsonscan

// MaxRaw bounds a string that a Rewriter can replace, in bytes of JSON.
const MaxRaw = 4096

// Rewriter copies its input, valid or not, except for the strings that the scanner's handler
// replaces. It holds back only an incomplete string of at most MaxRaw bytes.
type Rewriter struct {
	Scanner
	// AfterChunk, if set, is called before the output of each chunk, and may still call Replace.
	AfterChunk func()

	input  []byte
	offset int64 // of input
	copied int64 // the offset up to which the input is in the output
	out    []byte
}

// Raw returns the JSON of a string that ends in the current chunk, or nil if it exceeds MaxRaw. The
// caller may modify it in place.
func (w *Rewriter) Raw(v Value) []byte {
	if v.End-v.Start > MaxRaw {
		return nil
	}
	return w.input[v.Start-w.offset : v.End-w.offset]
}

// Replace replaces a string that has a Raw form with escaped text. Calls must be in input order.
func (w *Rewriter) Replace(v Value, text string) {
	w.copyUpTo(v.Start + 1)
	w.out, w.copied = append(w.out, text...), v.End-1
}

func (w *Rewriter) copyUpTo(end int64) {
	w.out = append(w.out, w.input[w.copied-w.offset:end-w.offset]...)
	w.copied = end
}

// Rewrite returns the output for the next chunk, which is valid until the next call.
func (w *Rewriter) Rewrite(chunk []byte, isLast bool) []byte {
	w.input = append(append(w.input[:0], w.input[w.copied-w.offset:]...), chunk...)
	w.offset, w.out = w.copied, w.out[:0]
	_, _ = w.Write(chunk)
	if w.AfterChunk != nil {
		w.AfterChunk()
	}
	end := w.offset + int64(len(w.input))
	if !isLast && w.state == inString && end-w.value.Start <= MaxRaw {
		end = w.value.Start
	}
	w.copyUpTo(end)
	return w.out
}
